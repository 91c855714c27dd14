//! Network zones and the links between them.
//!
//! A zone is a set of slots that have the same links to all other slots. The graph has an edge
//! wherever the scenario defines a link between two zones. Pairs without an edge use the default
//! link. Each datagram's link is looked up in a dense zone-by-zone matrix.

use petgraph::graph::DiGraph;
use rustc_hash::FxHashMap;
use wavetank_protocol::rng::{Probability, RngKeys};

use crate::{
    Slot,
    plan::{Bandwidth, LinkSpec, Loss, Network},
};

use super::{
    classes::Classes, impairment::Impairment, inverse_cdf::LatencySampler, packet_rng::PacketRng,
    rate_limit::RateLimiter,
};

/// A set of slots that have the same links to all other slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Zone {
    /// Number of slots in the zone.
    pub slots: u32,
}

/// An edge that identifies the scenario link between two zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge {
    /// Index into [`Network::links`].
    pub link: usize,
}

/// A link, compiled for the hot path.
#[derive(Clone, Debug)]
pub(super) struct Link {
    /// Whether the link has only latency and independent loss.
    pub(super) plain: bool,
    /// Largest payload that is not fragmented, in bytes.
    pub(super) mtu: u32,
    /// The loss probability of a plain link.
    pub(super) loss: Probability,
    /// Latency.
    pub(super) latency: LatencySampler,
    /// Loss, corruption, duplication, reordering and extra delay.
    pub(super) impairment: Impairment,
    /// The rate limit. All slots on a link share one limiter per direction. On the default link,
    /// each ordered pair of zones has its own.
    bandwidth: Option<Bandwidth>,
    /// Whether any pair of zones uses this link.
    pub(super) used: bool,
}

/// A link and a direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Route {
    /// Index into [`Topology::links`]. Index 0 is the default link, followed by the scenario's
    /// links.
    link: u16,
    /// Whether the route runs from the link's `to` end to its `from` end.
    reverse: bool,
}

impl Route {
    /// Returns the index of the route's link.
    #[inline]
    pub(super) fn link(self) -> usize {
        self.link.into()
    }
}

/// The compiled network.
#[derive(Clone, Debug)]
pub(super) struct Topology {
    pub(super) graph: DiGraph<Zone, Edge>,
    pub(super) zones: Classes,
    zone_count: usize,
    /// The route for each ordered pair of zones.
    routes: Vec<Route>,
    /// The default link, followed by the scenario's links in file order.
    pub(super) links: Vec<Link>,
    /// Rate limiters by route and, for the default link, by zone pair.
    rate_limiters: FxHashMap<(Route, u16, u16), RateLimiter>,
}

impl Topology {
    pub(super) fn new(network: &Network, slots: u32, keys: RngKeys) -> Self {
        let sets: Vec<_> = network.links.iter().flat_map(|l| [&l.from, &l.to]).collect();
        let (zones, memberships) = Classes::new(slots, &sets);
        let zone_count = memberships.len();
        let rng = PacketRng::of_links(keys);
        let mut links = vec![Link::new(rng, &network.default)];
        let mut routes = vec![Route::default(); zone_count * zone_count];
        for (i, link) in network.links.iter().enumerate() {
            links.push(Link::new(rng, &link.spec));
            let inside = |set: usize| -> Vec<usize> {
                (0..zone_count).filter(|&zone| memberships[zone].contains(&set)).collect()
            };
            let (from, to) = (inside(2 * i), inside(2 * i + 1));
            let number = u16::try_from(i + 1).expect("more than 65535 links");
            // Later links override earlier ones, and a link's forward direction overrides its
            // reverse direction.
            for (reverse, from, to) in [(true, &to, &from), (false, &from, &to)] {
                for &a in from.iter().filter(|_| !reverse || link.both) {
                    for &b in to {
                        routes[a * zone_count + b] = Route { link: number, reverse };
                    }
                }
            }
        }
        let mut graph = DiGraph::new();
        let nodes: Vec<_> = zones
            .sizes(zone_count)
            .into_iter()
            .map(|slots| graph.add_node(Zone { slots }))
            .collect();
        for (pair, route) in routes.iter().enumerate() {
            links[route.link()].used = true;
            if route.link > 0 {
                let edge = Edge { link: route.link() - 1 };
                graph.add_edge(nodes[pair / zone_count], nodes[pair % zone_count], edge);
            }
        }
        let rate_limiters = FxHashMap::default();
        Self { graph, zones, zone_count, routes, links, rate_limiters }
    }

    /// Returns the rate limiter between two slots, if their link has one.
    pub(super) fn rate_limiter(
        &mut self,
        route: Route,
        from: Slot,
        to: Slot,
    ) -> Option<&mut RateLimiter> {
        let limits = self.links[route.link()].bandwidth?;
        let key = match route.link {
            0 => (route, self.zones.class_of(from), self.zones.class_of(to)),
            _ => (route, 0, 0),
        };
        Some(self.rate_limiters.entry(key).or_insert_with(|| RateLimiter::new(limits)))
    }

    /// Returns the link and direction from one slot to another.
    #[inline]
    pub(super) fn route(&self, from: Slot, to: Slot) -> Route {
        if self.links.len() == 1 {
            return Route::default();
        }
        let (a, b) = (self.zones.class_of(from) as usize, self.zones.class_of(to) as usize);
        self.routes[a * self.zone_count + b]
    }
}

impl Link {
    fn new(rng: PacketRng, spec: &LinkSpec) -> Self {
        let loss = match spec.loss {
            Loss::None => Some(Probability::ZERO),
            Loss::Independent(p) => Some(p),
            _ => None,
        };
        let plain = loss.is_some()
            && spec.duplicate.probability.is_zero()
            && spec.corrupt.probability.is_zero()
            && spec.reorder.is_none()
            && spec.delay.is_none()
            && spec.bandwidth.is_none();
        Self {
            plain,
            mtu: spec.mtu.unwrap_or(u32::MAX).max(1),
            loss: loss.unwrap_or_default(),
            latency: LatencySampler::new(&spec.latency),
            impairment: Impairment::of_link(rng, spec),
            bandwidth: spec.bandwidth,
            used: false,
        }
    }
}
