//! Chooses the node of each ordinary operation along the clients' [`Route`], and tracks whether that node is serving.
//!
//! The *route* says where clients send: to each node, to one shared endpoint, or to the leader. A *long lag* is a time in which
//! the nodes under a fault are meant to fall far behind. A *stall* is a time in which requests are sent and none is served.

use growler_checker::history::Name;
use growler_workloads::workload::{BACK_OFF, Completion, Context, Executor, Invocation, Next, Service};

use super::{Load, Source, readers};
use crate::run::recording::stalls::{Demand, Stalls};
use crate::target::Route;

impl Load {
    #[must_use]
    pub(crate) fn along(self, route: Route, custom_reads: Option<&'static [&'static str]>) -> Self {
        let nodes = self.nodes.iter().map(ToString::to_string).collect();
        Self {
            destinations: route.destinations(nodes).into_iter().map(Name::from).collect(),
            route,
            custom_reads,
            ..self
        }
    }

    #[must_use]
    pub(crate) fn noting_stalls(self, stalls: Stalls) -> Self {
        Self { stalls, ..self }
    }

    pub(super) async fn send(&self, op: &Invocation, executor: &dyn Executor) -> Completion {
        let demand =
            demand(&self.route, service_of(op, self.custom_reads), op.node.unwrap_or(executor.home()));
        if let Some(demand) = demand {
            self.stalls.note_request(demand, self.clock.elapsed());
        }

        let completion = executor.invoke(op).await;
        if let Some(demand) = demand.filter(|_| completion.is_at_work()) {
            self.stalls.note_served(demand, self.clock.elapsed());
        }
        completion
    }

    /// Starts or ends a long lag, during which the workers prefer writes, and send only to nodes without an outage.
    pub(crate) fn set_long_lag(&self, is_long_lag: bool) {
        let mut source = self.source.lock();
        source.outages.is_long_lag = is_long_lag;

        let now_ns = self.clock.now_ns();
        if is_long_lag {
            source.long_lags.push(now_ns..u64::MAX);
        } else if let Some(latest) = source.long_lags.last_mut() {
            latest.end = latest.end.min(now_ns);
        }
    }

    /// The intervals of long lag, in nanoseconds, during which the workers preferred writes. An open one ends at `u64::MAX`.
    pub(crate) fn long_lags(&self) -> Vec<std::ops::Range<u64>> {
        self.source.lock().long_lags.clone()
    }

    /// Whether the generator's choice of node is honoured, because every node serves reads.
    pub(super) fn has_choice(&self) -> bool {
        self.route.is_owed_by_each_node(Service::StrongRead)
    }

    /// The context for a call of the generator by `client`: the current time, and the number of nodes that it may choose from.
    /// That is 1 if only the leader serves. With a shared endpoint, each link to it counts as a node.
    pub(super) fn context(&self, client: u64) -> Context {
        let nodes = if self.has_choice() || self.route.leader().is_none() { self.nodes.len() } else { 1 };
        Context { time: self.clock.elapsed(), client, nodes }
    }

    /// Takes a worker's next operation from the generator, and sets its node according to the route and the active faults.
    /// `home` is the worker's default node. During a long lag it prefers writes, and among the final reads it may repeat a stale
    /// one.
    pub(super) fn next_routed(&self, source: &mut Source, context: &Context, home: usize) -> Next {
        let only_writes = source.outages.is_long_lag && !source.is_ending;
        // A worker with sessions cannot leave its node, and would only wait there for its timeouts.
        let is_stranded =
            only_writes && self.session_step.is_some() && self.has_choice() && source.outages.has(home);
        let must_wait = is_stranded && !source.generator.holds(context.client);
        if must_wait || (source.emptying.is_active() && !source.is_ending) {
            return Next::Wait(BACK_OFF);
        }

        let generator = &mut source.generator;
        let mut generate = |context: &Context| {
            if only_writes { generator.next_write(context) } else { generator.next(context) }
        };
        let mut next =
            if self.has_choice() { source.rerouting.next(generate, context) } else { generate(context) };
        if let Some(stale_finals) = source.stale_finals.as_mut().filter(|_| source.is_ending) {
            next = stale_finals.next(context, next);
        }

        if let Next::Op(op) = &mut next {
            op.node = Some(self.destination(source, op, context.client, home, source.is_ending));
        }
        next
    }

    /// The node to which a worker sends an operation. `compares_nodes` is true for final reads and those of checkpoints.
    pub(super) fn destination(
        &self,
        source: &Source,
        op: &Invocation,
        client: u64,
        home: usize,
        compares_nodes: bool,
    ) -> usize {
        // A worker with sessions is not moved off a faulty node: borrowing clients would split its session and theirs.
        match (self.session_step, self.route.leader()) {
            (Some(_), Some(leader)) if !compares_nodes => leader.current(),
            (Some(_), None) if self.has_choice() => op
                .node
                .filter(|node| !(source.outages.is_long_lag && source.outages.has(*node)))
                .unwrap_or(home),
            // Each link to a shared endpoint may reach another replica.
            (_, None) if !self.has_choice() && compares_nodes => op.node.unwrap_or(home),
            _ => self.node_for(source, op, client, home),
        }
    }

    pub(super) fn node_for(&self, source: &Source, op: &Invocation, client: u64, home: usize) -> usize {
        if !self.route.is_owed_by_each_node(service_of(op, self.custom_reads)) {
            return self.route.entry(home);
        }
        source.outages.route(client as usize, op.node.unwrap_or(home), self.nodes.len())
    }
}

/// What a request of the kind `service` to `node` is tracked under for stalls: that node if each node must serve it, and
/// otherwise the cluster as a whole. `None` for a request to a follower, which need not serve it.
fn demand(route: &Route, service: Service, node: usize) -> Option<Demand> {
    if route.is_owed_by_each_node(service) {
        return Some(Demand::of(service, Some(node)));
    }
    (route.entry(node) == node).then(|| Demand::of(service, None))
}

/// Classifies an operation as `StrongRead` (any read) or `Write`. A custom model declares its reads in `custom_reads`, whatever
/// their names.
pub(super) fn service_of(op: &Invocation, custom_reads: Option<&[&str]>) -> Service {
    let is_read =
        custom_reads.map_or_else(|| readers::only_reads(op), |reads| reads.contains(&op.f.as_str()));
    if is_read { Service::StrongRead } else { Service::Write }
}

#[cfg(test)]
mod tests {
    use growler_workloads::generator::invocation;
    use serde_json::Value;

    use super::*;

    #[test]
    fn a_custom_model_is_routed_by_its_declared_reads() {
        let service = |f: &str, reads| service_of(&invocation(f, Value::Null), reads);

        assert_eq!(service("get", Some(&["get"])), Service::StrongRead);
        assert_eq!(service("mark-read", Some(&["get"])), Service::Write);
        assert_eq!(service("replica-read", None), Service::StrongRead);
    }
}
