//! Describes a client's device from its User-Agent. Only this description is stored, never the header.

use chat::{
    Body, Command, DeviceSignIn, FirstFactor, RequestId, SignIn, VerifiedSignIn, limits,
    second_factor::CodeCheck,
};
use woothee::{parser::Parser, woothee::VALUE_UNKNOWN};

use crate::service::RequestContext;

/// The prefix of a User-Agent that is parsed. Browsers send about 150 bytes.
const USER_AGENT_BYTES_MAX: usize = 512;

impl RequestContext {
    /// Returns this context for a client with this User-Agent. A session that it opens names the device.
    #[must_use]
    pub fn with_user_agent(mut self, user_agent: &str) -> Self {
        self.device = describe(user_agent).map(Into::into);
        self
    }

    /// Builds the command for a sign-in. Below the floor it names no device, which level 1 could not store.
    pub(crate) fn sign_in_command(&self, request: RequestId, sign_in: SignIn) -> Command {
        let body = match (self.device.as_deref().filter(|_| self.service.has_floor()), sign_in) {
            (Some(device), sign_in) => {
                Body::DeviceSignIn(DeviceSignIn { sign_in, device: device.to_owned() })
            }
            (None, SignIn::Register(register)) => Body::Register(register),
            (None, SignIn::Login(login)) => Body::Login(login),
            (None, SignIn::Reset(reset)) => Body::Reset(reset),
        };
        Command::new(request, body)
    }

    /// Builds the command for a sign-in that has a code or comes from the single sign-on provider.
    pub(crate) fn verified_sign_in_command(
        &self,
        request: RequestId,
        first: FirstFactor,
        second: Option<CodeCheck>,
    ) -> Command {
        let sign_in =
            VerifiedSignIn { first, second, device: self.device.as_deref().map(str::to_owned) };
        Command::new(request, Body::VerifiedSignIn(Box::new(sign_in)))
    }
}

/// Returns a description such as `Firefox on Linux`. It is built from fixed names, so a client cannot choose the text.
fn describe(user_agent: &str) -> Option<String> {
    let user_agent = user_agent.get(..user_agent.floor_char_boundary(USER_AGENT_BYTES_MAX))?;
    let product = user_agent.split('/').next()?;
    if let Some(name) = ["chatctl", "holdfast-client", "curl"].into_iter().find(|it| *it == product)
    {
        return Some(name.to_owned());
    }
    let parsed = Parser::new().parse(user_agent).filter(|parsed| parsed.name != VALUE_UNKNOWN)?;
    let description = match parsed.os {
        VALUE_UNKNOWN => parsed.name.to_owned(),
        "Mac OSX" => format!("{} on macOS", parsed.name),
        // Windows 11 reports itself as Windows 10.
        os if os.starts_with("Windows") => format!("{} on Windows", parsed.name),
        os => format!("{} on {os}", parsed.name),
    };
    Some(description).filter(|description| limits::is_device(description))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_clients_are_described() {
        let webkit = "AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0";
        for (user_agent, expected) in [
            (
                "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
                "Firefox on Linux",
            ),
            (
                &format!(
                    "Mozilla/5.0 (Windows NT 10.0; Win64; x64) {webkit} Safari/537.36 Edg/131.0.0.0"
                ),
                "Edge on Windows",
            ),
            (
                &format!("Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) {webkit} Safari/537.36"),
                "Chrome on macOS",
            ),
            (
                &format!("Mozilla/5.0 (Linux; Android 10; K) {webkit} Mobile Safari/537.36"),
                "Chrome on Android",
            ),
            (
                "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) Version/18.1 Safari/604.1",
                "Safari on iPhone",
            ),
            ("chatctl/0.3.0", "chatctl"),
        ] {
            assert_eq!(describe(user_agent).as_deref(), Some(expected));
        }
        for unknown in ["", "my own words"] {
            assert_eq!(describe(unknown), None);
        }
    }

    #[test]
    fn only_a_prefix_of_the_header_is_parsed() {
        let padded = |bytes: usize| format!("{:>bytes$}", "Firefox/1");
        assert_eq!(describe(&padded(USER_AGENT_BYTES_MAX)).as_deref(), Some("Firefox"));
        assert_eq!(describe(&padded(USER_AGENT_BYTES_MAX + "Firefox/1".len())), None);
    }
}
