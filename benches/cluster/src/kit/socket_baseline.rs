//! The baseline cost of a delivery: a plaintext write to a socket.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    thread,
};

use anyhow::{Context as _, Result};

const ROUNDS: usize = 200;

/// Returns the CPU time in microseconds of writing `bytes` to a socket, round-robin over `sockets`.
///
/// # Errors
/// The sockets cannot be opened, or the thread's CPU time is unavailable.
pub(crate) fn write_us(sockets: usize, bytes: usize) -> Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (mut near, mut far) = (Vec::new(), Vec::new());
    for _ in 0..sockets {
        let socket = TcpStream::connect(listener.local_addr()?)?;
        socket.set_nodelay(true)?;
        near.push(socket);
        far.push(listener.accept()?.0);
    }
    // One thread reads all sockets, as in the fan-out measurement.
    let reader = thread::spawn(move || {
        let mut buffer = vec![0; bytes];
        for _ in 0..ROUNDS {
            for socket in &mut far {
                socket.read_exact(&mut buffer)?;
            }
        }
        std::io::Result::Ok(())
    });
    let frame = vec![b'x'; bytes];
    let before = used_ns()?;
    for _ in 0..ROUNDS {
        for socket in &mut near {
            socket.write_all(&frame)?;
        }
    }
    let used = used_ns()? - before;
    reader.join().ok().context("the reader panicked")??;
    near.iter().try_for_each(|socket| socket.shutdown(Shutdown::Both))?;
    Ok(used as f64 / 1e3 / (ROUNDS * sockets) as f64)
}

/// Returns this thread's CPU time.
fn used_ns() -> Result<u64> {
    let stat = fs::read_to_string("/proc/thread-self/schedstat")?;
    Ok(stat.split(' ').next().context("it begins with the time")?.parse()?)
}
