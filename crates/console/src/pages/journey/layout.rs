//! Where the boxes of a picture stand and how the ways between them run: in rows from the top down, after Sugiyama.
//!
//! A box is in the row below the lowest one that leads to it. A way that passes rows has a lane in each, so it crosses no box; ways to one
//! box share lanes. Each thing stands below what leads to it, as far as its neighbours leave room.

use std::collections::BTreeMap;

pub(crate) const BOX_WIDTH: i64 = 250;

/// The first lane of a way has its label.
const FIRST_LANE_WIDTH: i64 = 110;
const LANE_WIDTH: i64 = 6;
const GAP: i64 = 24;

/// How much more a box pulls than a lane, so that the main way is straight.
const BOX_WEIGHT: i64 = 10_000;

/// A row, and the middle of something in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Spot {
    pub(crate) row: i64,
    pub(crate) x: i64,
}

#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) boxes: Vec<Spot>,
    /// For each way: its box, its lanes, and the box that it leads to.
    pub(crate) ways: Vec<Vec<Spot>>,
    pub(crate) width: i64,
}

/// A box or a lane.
#[derive(Clone)]
struct Thing {
    spot: Spot,
    width: i64,
    above: Vec<usize>,
    /// The first way that leads to it; of equals, the lower stands left.
    order: usize,
}

/// Which ways lead back to a box that one has passed. Box 0 is the beginning.
pub(crate) fn loops(boxes: usize, ways: &[(usize, usize)]) -> Vec<bool> {
    let mut is_loop = vec![false; ways.len()];
    let mut is_seen = vec![false; boxes];
    for start in 0..boxes {
        // The boxes that are passed, each with the next way to look at.
        let mut path = if std::mem::replace(&mut is_seen[start], true) { Vec::new() } else { vec![(start, 0)] };
        while let Some((here, from)) = path.pop() {
            let Some(way) = (from..ways.len()).find(|way| ways[*way].0 == here) else { continue };
            path.push((here, way + 1));
            let to = ways[way].1;
            is_loop[way] = path.iter().any(|(passed, _)| *passed == to);
            if !std::mem::replace(&mut is_seen[to], true) {
                path.push((to, 0));
            }
        }
    }
    is_loop
}

/// No way may be a loop.
pub(crate) fn arrange(boxes: usize, ways: &[(usize, usize)]) -> Layout {
    let mut things =
        vec![Thing { spot: Spot::default(), width: BOX_WIDTH, above: Vec::new(), order: usize::MAX }; boxes];
    while let Some(&(from, to)) = ways.iter().find(|(from, to)| things[*to].spot.row <= things[*from].spot.row) {
        things[to].spot.row = things[from].spot.row + 1;
    }
    let mut shared = BTreeMap::new();
    let mut routes = Vec::new();
    for (order, &(from, to)) in ways.iter().enumerate() {
        let mut route = vec![from];
        for row in things[from].spot.row + 1..things[to].spot.row {
            let mut lane = |width| {
                things.push(Thing { spot: Spot { row, x: 0 }, width, above: Vec::new(), order });
                things.len() - 1
            };
            route.push(if route.len() == 1 {
                lane(FIRST_LANE_WIDTH)
            } else {
                *shared.entry((to, row)).or_insert_with(|| lane(LANE_WIDTH))
            });
        }
        route.push(to);
        for pair in route.windows(2) {
            things[pair[1]].above.push(pair[0]);
        }
        things[to].order = things[to].order.min(order);
        routes.push(route);
    }
    for row in 0..=things.iter().map(|thing| thing.spot.row).max().unwrap_or(0) {
        place_row(&mut things, row);
    }
    let left = things.iter().map(|thing| thing.spot.x - thing.width / 2).min().unwrap_or(0);
    let width = things.iter().map(|thing| thing.spot.x + thing.width / 2).max().unwrap_or(0) - left;
    let spot = |thing: usize| Spot { x: things[thing].spot.x - left, ..things[thing].spot };
    Layout {
        boxes: (0..boxes).map(spot).collect(),
        ways: routes.into_iter().map(|route| route.into_iter().map(spot).collect()).collect(),
        width,
    }
}

/// Things that stand side by side because each wants the other's room.
struct Block {
    /// Each, with its middle from the left of the block.
    things: Vec<(usize, i64)>,
    width: i64,
    /// Where they want its left, weighted and summed.
    pull: i64,
    weight: i64,
}

fn place_row(things: &mut [Thing], row: i64) {
    let weight = |thing: &Thing| if thing.width == BOX_WIDTH { BOX_WEIGHT } else { 1 };
    let wish = |thing: &Thing| {
        let above = thing.above.iter().map(|above| &things[*above]);
        above.clone().map(|above| above.spot.x * weight(above)).sum::<i64>() / above.map(weight).sum::<i64>().max(1)
    };
    let mut wishes: Vec<_> = things
        .iter()
        .enumerate()
        .filter(|(_, thing)| thing.spot.row == row)
        .map(|(id, thing)| (wish(thing), thing.order, id))
        .collect();
    wishes.sort_unstable();
    let mut blocks: Vec<Block> = Vec::new();
    for (x, _, id) in wishes {
        let width = things[id].width + GAP;
        let weight = weight(&things[id]);
        let mut block = Block { things: vec![(id, width / 2)], width, pull: (x - width / 2) * weight, weight };
        while let Some(mut before) =
            blocks.pop_if(|before| before.pull / before.weight + before.width > block.pull / block.weight)
        {
            before.things.extend(block.things.iter().map(|(id, x)| (*id, x + before.width)));
            before.pull += block.pull - before.width * block.weight;
            (before.width, before.weight) = (before.width + block.width, before.weight + block.weight);
            block = before;
        }
        blocks.push(block);
    }
    for block in blocks {
        for (id, x) in block.things {
            things[id].spot.x = block.pull / block.weight + x;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ways_back_are_loops() {
        let ways = [(0, 1), (1, 2), (1, 3), (3, 2), (2, 2), (2, 1), (4, 5), (5, 4)];
        assert_eq!(loops(6, &ways), [false, false, false, false, true, true, false, true]);
    }

    /// Every picture of five boxes whose ways lead on.
    #[test]
    fn ways_lead_down_and_through_no_box() {
        let all: Vec<_> = (0..5).flat_map(|from| (from + 1..5).map(move |to| (from, to))).collect();
        for chosen in 0..1_u32 << all.len() {
            let ways: Vec<_> =
                all.iter().enumerate().filter(|(bit, _)| chosen >> bit & 1 == 1).map(|(_, way)| *way).collect();
            let Layout { boxes, ways: routes, width } = arrange(5, &ways);
            let lanes: Vec<_> = routes.iter().flat_map(|route| &route[1..route.len() - 1]).collect();
            for (place, one) in boxes.iter().enumerate() {
                let is_clear = |other: &Spot, room| other.row != one.row || (other.x - one.x).abs() > room;
                assert!(
                    boxes[..place].iter().all(|other| is_clear(other, BOX_WIDTH))
                        && lanes.iter().all(|lane| is_clear(lane, BOX_WIDTH / 2)),
                    "{ways:?}"
                );
                assert!((BOX_WIDTH / 2..=width - BOX_WIDTH / 2).contains(&one.x), "{ways:?}");
            }
            assert!(routes.iter().all(|route| route.windows(2).all(|pair| pair[1].row == pair[0].row + 1)), "{ways:?}");
        }
    }
}
