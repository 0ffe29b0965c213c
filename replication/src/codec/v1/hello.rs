//! The hello in wire format 1. Its encoding is the same in all formats.

use election::{NodeId, StoreId, VoterId};
use serde::{Deserialize, Serialize};

use crate::codec::Hello;

#[derive(Deserialize, Serialize)]
pub(in crate::codec) struct HelloV1 {
    version_min: u16,
    version_max: u16,
    cluster: [u8; 16],
    node: u64,
    store: [u8; 16],
    epoch: u64,
}

impl From<&Hello> for HelloV1 {
    fn from(hello: &Hello) -> Self {
        Self {
            version_min: hello.version_min,
            version_max: hello.version_max,
            cluster: hello.cluster.to_be_bytes(),
            node: hello.from.node.0,
            store: hello.from.store.0.to_be_bytes(),
            epoch: hello.epoch,
        }
    }
}

impl From<HelloV1> for Hello {
    fn from(hello: HelloV1) -> Self {
        let store = StoreId(u128::from_be_bytes(hello.store));
        Self {
            version_min: hello.version_min,
            version_max: hello.version_max,
            cluster: u128::from_be_bytes(hello.cluster),
            from: VoterId { node: NodeId(hello.node), store },
            epoch: hello.epoch,
        }
    }
}
