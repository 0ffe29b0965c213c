//! Classification of IP addresses, following the IANA special-purpose address registries.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{Ipv4Net, Ipv6Net};

const fn v4(octets: [u8; 3], prefix: u8) -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(octets[0], octets[1], octets[2], 0), prefix)
}

const fn v6(first: u16, second: u16, prefix: u8) -> Ipv6Net {
    Ipv6Net::new_assert(Ipv6Addr::new(first, second, 0, 0, 0, 0, 0, 0), prefix)
}

const SPECIAL_V4: [Ipv4Net; 15] = [
    v4([0, 0, 0], 8),       // unspecified
    v4([10, 0, 0], 8),      // private
    v4([100, 64, 0], 10),   // shared (carrier-grade NAT)
    v4([127, 0, 0], 8),     // loopback
    v4([169, 254, 0], 16),  // link-local
    v4([172, 16, 0], 12),   // private
    v4([192, 0, 0], 24),    // protocol assignments
    v4([192, 0, 2], 24),    // documentation
    v4([192, 88, 99], 24),  // 6to4 relays
    v4([192, 168, 0], 16),  // private
    v4([198, 18, 0], 15),   // benchmarking
    v4([198, 51, 100], 24), // documentation
    v4([203, 0, 113], 24),  // documentation
    v4([224, 0, 0], 4),     // multicast
    v4([240, 0, 0], 4),     // reserved and broadcast
];

/// Excludes the loopback, unique local, link-local, multicast and IPv4-compatible ranges.
const GLOBAL_UNICAST: Ipv6Net = v6(0x2000, 0, 3);

const SPECIAL_V6: [Ipv6Net; 3] = [
    v6(0x2001, 0, 23),     // protocol assignments, including Teredo
    v6(0x2001, 0xdb8, 32), // documentation
    v6(0x3fff, 0, 20),     // documentation
];

const NAT64: Ipv6Net = v6(0x64, 0xff9b, 96);
const SIX_TO_FOUR: Ipv6Net = v6(0x2002, 0, 16);

/// Returns whether an address belongs to the public internet.
pub(crate) fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => !SPECIAL_V4.iter().any(|range| range.contains(&address)),
        IpAddr::V6(address) => match embedded_v4(address) {
            Some(embedded) => is_public(embedded.into()),
            None => {
                GLOBAL_UNICAST.contains(&address)
                    && !SPECIAL_V6.iter().any(|range| range.contains(&address))
            }
        },
    }
}

/// Returns the IPv4 address to which a gateway would forward packets for this address.
fn embedded_v4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    match address.octets() {
        [.., a, b, c, d] if NAT64.contains(&address) => Some(Ipv4Addr::new(a, b, c, d)),
        [_, _, a, b, c, d, ..] if SIX_TO_FOUR.contains(&address) => Some(Ipv4Addr::new(a, b, c, d)),
        _ => None,
    }
}
