//! Runs scripts on real nodes. In each *round*, the worlds take one step each, and two broadcasts show the result.

use std::collections::BTreeMap;

use futures::{StreamExt as _, stream};

use crate::node::Node;
use crate::operation::Operation;
use crate::script::Script;
use crate::world::{Failure, RoundResult, World};

/// How many worlds call the node at once.
const CONCURRENCY: usize = 48;

/// Returns the failures, with the shortest script first. Scripts with the same operations on the cluster share a node.
pub(crate) async fn run(scripts: Vec<Script>) -> Vec<Failure> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for script in scripts {
        groups.entry(script.cluster_operations()).or_default().push(script);
    }
    let mut failures = Vec::new();
    for scripts in groups.into_values() {
        failures.extend(Box::pin(run_on_one_node(scripts)).await);
    }
    failures.sort_by_cached_key(|failure| (failure.script.operations.len(), failure.script.to_string().len()));
    failures
}

async fn run_on_one_node(scripts: Vec<Script>) -> Vec<Failure> {
    let mut node = Node::start(scripts.len()).await;
    let mut worlds: Vec<_> = scripts.into_iter().enumerate().map(|(number, it)| World::new(number, it)).collect();
    for round in 0.. {
        // An operation on the cluster waits until all worlds have reached it.
        let next = worlds.iter().filter_map(World::next_operation).map(Operation::on_cluster).min();
        let Some(on_cluster) = next else { break };
        let takes_part = |world: &&mut World| world.next_operation().is_some_and(|it| it.on_cluster() == on_cluster);
        let mut active: Vec<_> = worlds.iter_mut().filter(takes_part).collect();

        stream::iter(&mut active).for_each_concurrent(CONCURRENCY, |world| Box::pin(world.begin_step(&node))).await;
        let messages = node.end_round(round, on_cluster).await;
        let further_copies = node.further_copies(round).await;
        let result = RoundResult { round, messages, further_copies, revenue: node.revenue().await };
        for world in active {
            world.end_step(&result);
        }
    }
    let [events, contributions] = node.exported().await;
    for world in &mut worlds {
        world.check_export(&events, &contributions);
    }
    worlds.into_iter().filter_map(|world| world.failure).collect()
}
