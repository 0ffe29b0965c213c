//! The second half of `cluster verify`: compares the message bodies and files of the nodes, page by page.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::most_common;
use crate::{BodyDigest, Client, ClientError};

/// The result for one node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Bodies {
    Same,
    /// The node's bodies are corrupt or differ from the majority's.
    Differ,
    /// The node did not respond.
    Failed(String),
    /// The comparison is not available to this user, or on the node's version.
    Skipped(&'static str),
}

/// Compares the live entries up to `index` on these nodes, which have the same state.
pub(super) async fn compare(clients: BTreeMap<u64, Client>, index: u64) -> BTreeMap<u64, Bodies> {
    let nodes = clients.keys().copied().collect();
    compare_with(nodes, index, async |node, after, upto| {
        clients[&node].body_digest(after, upto).await
    })
    .await
}

async fn compare_with(
    nodes: Vec<u64>,
    index: u64,
    digest: impl AsyncFn(u64, u64, u64) -> Result<BodyDigest, ClientError>,
) -> BTreeMap<u64, Bodies> {
    let mut results: BTreeMap<u64, Bodies> =
        nodes.into_iter().map(|node| (node, Bodies::Same)).collect();
    let (mut after, mut upto) = (0, index);
    while after < index {
        let nodes = results.iter().filter(|(_, result)| **result == Bodies::Same);
        let nodes: Vec<u64> = nodes.map(|(node, _)| *node).collect();
        let responses = join_all(nodes.iter().map(|node| digest(*node, after, upto))).await;
        let mut pages = Vec::new();
        for (node, response) in nodes.into_iter().zip(responses) {
            match usable(response, after) {
                Ok(page) => pages.push((node, page)),
                Err(result) => drop(results.insert(node, result)),
            }
        }
        let Some((_, first)) = pages.first() else { break };
        let end = first.upto.min(upto);
        if pages.iter().all(|(_, page)| page.indexes == first.indexes && page.upto == first.upto) {
            let common = most_common(pages.iter().map(|(_, page)| page.contents.as_str()));
            for (node, _) in pages.iter().filter(|(_, page)| Some(page.contents.as_str()) != common)
            {
                results.insert(*node, Bodies::Differ);
            }
            (after, upto) = (end, index);
        } else if end == after + 1 {
            // The entry was deleted between the requests.
            (after, upto) = (end, index);
        } else {
            // An entry was deleted between the requests. Retry with half the range, where that is less likely.
            upto = after + (end - after) / 2;
        }
    }
    results
}

/// Returns the digest, or the final result for a node that has none to compare.
fn usable(response: Result<BodyDigest, ClientError>, after: u64) -> Result<BodyDigest, Bodies> {
    match response {
        Ok(BodyDigest { corrupt: Some(_), .. }) => Err(Bodies::Differ),
        Ok(page) if page.upto <= after => {
            Err(Bodies::Failed("it returned an empty page".to_owned()))
        }
        Ok(page) => Ok(page),
        Err(ClientError::Refused { status: 403, .. }) => {
            Err(Bodies::Skipped("only owners and admins can compare them"))
        }
        Err(ClientError::Unavailable { detail }) => Err(Bodies::Failed(detail)),
        Err(error) => Err(Bodies::Failed(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three nodes with pages of at most 10 entries. `body` returns an entry on a node, or `None` if it is deleted.
    async fn compared(body: impl Fn(u64, u64) -> Option<char>) -> Vec<Bodies> {
        let digest = async |node, after: u64, upto: u64| {
            let upto = upto.min(after + 10);
            let live = || (after + 1..=upto).filter_map(|index| Some((index, body(node, index)?)));
            let indexes = format!("{:?}", live().map(|(index, _)| index).collect::<Vec<_>>());
            Ok(BodyDigest {
                upto,
                indexes,
                contents: live().map(|(_, body)| body).collect(),
                corrupt: None,
            })
        };
        compare_with(vec![1, 2, 3], 35, digest).await.into_values().collect()
    }

    #[tokio::test]
    async fn a_concurrent_deletion_neither_causes_nor_hides_a_difference() {
        let deleted = |node, index| node == 1 && index == 14;
        let same = compared(|node, index| (!deleted(node, index)).then_some('a')).await;
        assert_eq!(same, [Bodies::Same, Bodies::Same, Bodies::Same]);
        let other = |node, index| if node == 3 && index == 15 { 'b' } else { 'a' };
        let differ =
            compared(|node, index| (!deleted(node, index)).then(|| other(node, index))).await;
        assert_eq!(differ, [Bodies::Same, Bodies::Same, Bodies::Differ]);
    }
}
