//! Measures the hardware baseline: the latency of one fsync and of one network round trip on loopback.

use std::{env, net::UdpSocket, thread, time::Instant};

use anyhow::{Context as _, Result};
use benches::{
    is_full_run, median, report_line,
    wal::{Limit, RawLoop, WORKLOADS},
};

const ROUND_TRIPS: usize = 10_000;

/// Measures and prints the latencies. Returns the floor of a send in milliseconds: one fsync and two round trips.
pub(super) fn floor_ms() -> Result<f64> {
    let alone = fsync_us()?;
    // A quorum needs two syncs, and the nodes of this benchmark share one disk.
    let parallel = thread::scope(|scope| -> Result<f64> {
        let other = scope.spawn(fsync_us);
        Ok(fsync_us()?.max(other.join().ok().context("the writer panicked")??))
    })?;
    let trip = round_trip_us()?;
    report_line(&format!(
        "one fdatasync {alone:.0} us, two in parallel {parallel:.0} us, one round trip {trip:.0} us (p50)"
    ));
    Ok((alone + 2.0 * trip) / 1e3)
}

/// Returns the median time of a small write and its sync.
fn fsync_us() -> Result<f64> {
    let limit = Limit::new(is_full_run());
    Ok(RawLoop::new(&env::temp_dir(), limit.file_bytes)?.run(WORKLOADS[0], limit.span)?.p50_us)
}

/// Returns the median round-trip time of a datagram to another thread.
fn round_trip_us() -> Result<f64> {
    let [here, there] = [0, 1].map(|_| UdpSocket::bind("127.0.0.1:0"));
    let (here, there) = (here?, there?);
    here.connect(there.local_addr()?)?;
    there.connect(here.local_addr()?)?;
    let echo = thread::spawn(move || -> Result<()> {
        let mut buffer = [0; 512];
        for _ in 0..ROUND_TRIPS {
            let count = there.recv(&mut buffer)?;
            there.send(&buffer[..count])?;
        }
        Ok(())
    });
    let mut buffer = [0; 512];
    let mut samples = Vec::with_capacity(ROUND_TRIPS);
    for _ in 0..ROUND_TRIPS {
        let sent = Instant::now();
        here.send(&buffer[..256])?;
        here.recv(&mut buffer)?;
        samples.push(sent.elapsed().as_secs_f64() * 1e6);
    }
    echo.join().ok().context("the echo panicked")??;
    Ok(median(&samples))
}
