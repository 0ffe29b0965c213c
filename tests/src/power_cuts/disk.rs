//! A disk with a volatile write cache, served to QEMU by the NBD protocol on a Unix socket.

use std::{
    collections::BTreeSet,
    io::{self, Read as _, Write as _},
    os::unix::net::UnixStream,
    sync::Mutex,
};

use bytes::{Buf as _, BufMut as _};

use crate::sim::rng::Rng;

const SECTOR_BYTES: usize = 512;
/// The size of the node's segments.
pub(super) const SEGMENT_BYTES: usize = 1 << 20;
/// The byte of a segment's header that marks it as allocated.
const HINTS_AT: usize = 84;
const OLD_STYLE_MAGIC: u64 = 0x0000_4202_8186_1253;
const REPLY_MAGIC: u32 = 0x6744_6698;
/// `HAS_FLAGS` and `SEND_FLUSH`. Without the others, QEMU sends only the three commands below.
const EXPORT_FLAGS: u32 = 0b101;
const READ: u16 = 0;
const WRITE: u16 = 1;
const FLUSH: u16 = 3;

/// The moment of a cut. It always comes just before a flush, when the most writes are at risk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trigger {
    /// Flushes count only once a write has contained these bytes, such as the magic of a kind of file.
    pub(super) after: Option<&'static [u8; 8]>,
    /// The flushes that still succeed.
    pub(super) flushes: u64,
}

#[derive(Debug)]
pub(super) struct Disk {
    /// The contents as the machine reads them.
    visible: Vec<u8>,
    durable: Vec<u8>,
    unflushed: Vec<(usize, Vec<u8>)>,
    /// The offsets at which headers of segments were written.
    segments: BTreeSet<usize>,
    /// Whether the last batch went to an allocated segment. It assumes that those are contiguous.
    pub(super) is_in_allocated: bool,
    pub(super) trigger: Option<Trigger>,
    pub(super) is_cut: bool,
    pub(super) ignores_flushes: bool,
}

impl Disk {
    pub(super) fn new(image: Vec<u8>) -> Self {
        let (visible, durable) = (image.clone(), image);
        Self {
            visible,
            durable,
            unflushed: Vec::new(),
            segments: BTreeSet::new(),
            is_in_allocated: false,
            trigger: None,
            is_cut: false,
            ignores_flushes: false,
        }
    }

    fn write(&mut self, offset: usize, data: Vec<u8>) {
        if let Some(Trigger { after, .. }) = &mut self.trigger {
            after.take_if(|magic| data.windows(magic.len()).any(|it| it == *magic));
        }
        if data.starts_with(b"HFWALSEG") {
            self.segments.insert(offset);
        } else if data.starts_with(b"WBAT") {
            let header =
                self.segments.range(offset.saturating_sub(SEGMENT_BYTES)..offset).next_back();
            let header = header.map(|at| &self.visible[*at..]);
            self.is_in_allocated =
                header.is_some_and(|it| it.starts_with(b"HFWALSEG") && it[HINTS_AT] == 1);
        }
        self.visible[offset..][..data.len()].copy_from_slice(&data);
        self.unflushed.push((offset, data));
    }

    fn flush(&mut self) {
        if let Some(Trigger { after: None, flushes }) = &mut self.trigger {
            self.is_cut = *flushes == 0;
            *flushes = flushes.saturating_sub(1);
        }
        if !self.is_cut && !self.ignores_flushes {
            for (offset, data) in self.unflushed.drain(..) {
                self.durable[offset..][..data.len()].copy_from_slice(&data);
            }
        }
    }

    /// Keeps each unflushed sector with this probability. Returns the numbers of dropped and unflushed sectors.
    pub(super) fn restore_power(&mut self, per_mille: u64, rng: &mut Rng) -> (usize, usize) {
        let (mut dropped, mut all) = (0, 0);
        for (offset, data) in self.unflushed.drain(..) {
            for (old, new) in self.durable[offset..][..data.len()]
                .chunks_mut(SECTOR_BYTES)
                .zip(data.chunks(SECTOR_BYTES))
            {
                all += 1;
                if rng.chance(per_mille) {
                    old.copy_from_slice(new);
                } else {
                    dropped += 1;
                }
            }
        }
        self.visible.copy_from_slice(&self.durable);
        (self.trigger, self.is_cut) = (None, false);
        (dropped, all)
    }
}

/// Serves one machine until it disconnects. After a cut, no request has an effect or a reply.
pub(super) fn serve(disk: &Mutex<Disk>, mut socket: UnixStream) -> io::Result<()> {
    let mut greeting = b"NBDMAGIC".to_vec();
    greeting.put_u64(OLD_STYLE_MAGIC);
    greeting.put_u64(disk.lock().unwrap().visible.len() as u64);
    greeting.put_u32(EXPORT_FLAGS);
    greeting.put_bytes(0, 124);
    socket.write_all(&greeting)?;
    loop {
        let mut request = [0; 28];
        socket.read_exact(&mut request)?;
        // The magic and the flags come first.
        let mut fields = &request[6..];
        let (command, cookie) = (fields.get_u16(), fields.get_u64());
        let (offset, length) =
            (usize::try_from(fields.get_u64()).unwrap(), fields.get_u32() as usize);
        let mut data = vec![0; if command == WRITE { length } else { 0 }];
        socket.read_exact(&mut data)?;
        let mut reply = [&REPLY_MAGIC.to_be_bytes()[..], &[0; 4], &cookie.to_be_bytes()].concat();
        let mut disk = disk.lock().unwrap();
        match command {
            _ if disk.is_cut => {}
            READ => reply.extend(&disk.visible[offset..][..length]),
            WRITE => disk.write(offset, data),
            FLUSH => disk.flush(),
            _ => return Ok(()),
        }
        if !disk.is_cut {
            drop(disk);
            socket.write_all(&reply)?;
        }
    }
}
