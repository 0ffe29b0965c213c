// A Socket Mode connection for `make`. It prints each envelope, and acknowledges only mentions, which leaves gaps in
// the bot's progress.

const socket = new WebSocket(process.argv[2]);
socket.addEventListener("message", ({ data }) => {
  const { envelope_id, payload } = JSON.parse(data);
  if (payload?.event?.type === "app_mention") socket.send(JSON.stringify({ envelope_id }));
  console.log(data);
});
