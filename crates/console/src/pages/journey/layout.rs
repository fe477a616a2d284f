//! Lays out the boxes and edges of a journey diagram in rows from the top down, following Sugiyama.
//!
//! A box is in the row below its lowest predecessor. An edge that passes rows reserves a vertical lane in each, so it
//! crosses no box. Edges to the same box share lanes. Each box or lane is centred below its predecessors, as far as its
//! neighbours leave room.

use std::collections::BTreeMap;

pub(crate) const BOX_WIDTH: i64 = 250;

/// The first lane of an edge is wider, because it contains the label.
const FIRST_LANE_WIDTH: i64 = 110;
const LANE_WIDTH: i64 = 6;
const GAP: i64 = 24;

/// The weight of a box relative to a lane when positions are averaged, so that the main path is straight.
const BOX_WEIGHT: i64 = 10_000;

/// The row and the horizontal centre of a box or lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct GridPoint {
    pub(crate) row: i64,
    pub(crate) x: i64,
}

#[derive(Debug)]
pub(crate) struct DiagramLayout {
    pub(crate) boxes: Vec<GridPoint>,
    /// The route of each edge: its source box, its lanes, and its target box.
    pub(crate) edges: Vec<Vec<GridPoint>>,
    pub(crate) width: i64,
}

/// A box or a lane.
#[derive(Clone)]
struct Element {
    position: GridPoint,
    width: i64,
    above: Vec<usize>,
    /// The index of the first incoming edge. It breaks ties: the lower one goes on the left.
    order: usize,
}

/// Returns for each `(from, to)` edge whether it closes a cycle, by depth-first search from box 0.
pub(crate) fn find_back_edges(boxes: usize, edges: &[(usize, usize)]) -> Vec<bool> {
    let mut is_loop = vec![false; edges.len()];
    let mut is_seen = vec![false; boxes];
    for start in 0..boxes {
        // The boxes on the current path, each with the next edge to examine.
        let mut path = if std::mem::replace(&mut is_seen[start], true) { Vec::new() } else { vec![(start, 0)] };
        while let Some((here, from)) = path.pop() {
            let Some(edge) = (from..edges.len()).find(|edge| edges[*edge].0 == here) else { continue };
            path.push((here, edge + 1));
            let to = edges[edge].1;
            is_loop[edge] = path.iter().any(|(passed, _)| *passed == to);
            if !std::mem::replace(&mut is_seen[to], true) {
                path.push((to, 0));
            }
        }
    }
    is_loop
}

/// Computes the layout. The `(from, to)` edges must not form a cycle.
pub(crate) fn arrange(boxes: usize, edges: &[(usize, usize)]) -> DiagramLayout {
    let mut elements =
        vec![Element { position: GridPoint::default(), width: BOX_WIDTH, above: Vec::new(), order: usize::MAX }; boxes];
    while let Some(&(from, to)) =
        edges.iter().find(|(from, to)| elements[*to].position.row <= elements[*from].position.row)
    {
        elements[to].position.row = elements[from].position.row + 1;
    }
    let mut shared = BTreeMap::new();
    let mut routes = Vec::new();
    for (order, &(from, to)) in edges.iter().enumerate() {
        let mut route = vec![from];
        for row in elements[from].position.row + 1..elements[to].position.row {
            let mut lane = |width| {
                elements.push(Element { position: GridPoint { row, x: 0 }, width, above: Vec::new(), order });
                elements.len() - 1
            };
            route.push(if route.len() == 1 {
                lane(FIRST_LANE_WIDTH)
            } else {
                *shared.entry((to, row)).or_insert_with(|| lane(LANE_WIDTH))
            });
        }
        route.push(to);
        for pair in route.windows(2) {
            elements[pair[1]].above.push(pair[0]);
        }
        elements[to].order = elements[to].order.min(order);
        routes.push(route);
    }
    for row in 0..=elements.iter().map(|element| element.position.row).max().unwrap_or(0) {
        place_row(&mut elements, row);
    }
    let left = elements.iter().map(|element| element.position.x - element.width / 2).min().unwrap_or(0);
    let width = elements.iter().map(|element| element.position.x + element.width / 2).max().unwrap_or(0) - left;
    let spot = |element: usize| GridPoint { x: elements[element].position.x - left, ..elements[element].position };
    DiagramLayout {
        boxes: (0..boxes).map(spot).collect(),
        edges: routes.into_iter().map(|route| route.into_iter().map(spot).collect()).collect(),
        width,
    }
}

/// Adjacent elements that are positioned together, because their preferred positions overlap.
struct ElementGroup {
    /// The index of each element, and the offset of its centre from the group's left side.
    elements: Vec<(usize, i64)>,
    width: i64,
    /// The weighted sum of the positions that the elements prefer for the group's left side.
    weighted_left_sum: i64,
    weight: i64,
}

fn place_row(elements: &mut [Element], row: i64) {
    let weight = |element: &Element| if element.width == BOX_WIDTH { BOX_WEIGHT } else { 1 };
    let preferred_x = |element: &Element| {
        let above = element.above.iter().map(|above| &elements[*above]);
        above.clone().map(|above| above.position.x * weight(above)).sum::<i64>() / above.map(weight).sum::<i64>().max(1)
    };
    let mut preferences: Vec<_> = elements
        .iter()
        .enumerate()
        .filter(|(_, element)| element.position.row == row)
        .map(|(id, element)| (preferred_x(element), element.order, id))
        .collect();
    preferences.sort_unstable();
    let mut blocks: Vec<ElementGroup> = Vec::new();
    for (x, _, id) in preferences {
        let width = elements[id].width + GAP;
        let weight = weight(&elements[id]);
        let mut block = ElementGroup {
            elements: vec![(id, width / 2)],
            width,
            weighted_left_sum: (x - width / 2) * weight,
            weight,
        };
        while let Some(mut before) = blocks.pop_if(|before| {
            before.weighted_left_sum / before.weight + before.width > block.weighted_left_sum / block.weight
        }) {
            before.elements.extend(block.elements.iter().map(|(id, x)| (*id, x + before.width)));
            before.weighted_left_sum += block.weighted_left_sum - before.width * block.weight;
            before.width += block.width;
            before.weight += block.weight;
            block = before;
        }
        blocks.push(block);
    }
    for block in blocks {
        for (id, x) in block.elements {
            elements[id].position.x = block.weighted_left_sum / block.weight + x;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_edges_that_close_a_cycle_are_back_edges() {
        let edges = [(0, 1), (1, 2), (1, 3), (3, 2), (2, 2), (2, 1), (4, 5), (5, 4)];
        assert_eq!(find_back_edges(6, &edges), [false, false, false, false, true, true, false, true]);
    }

    /// Checks every graph of five boxes that has only forward edges.
    #[test]
    fn edges_run_downwards_and_cross_no_box() {
        let all: Vec<_> = (0..5).flat_map(|from| (from + 1..5).map(move |to| (from, to))).collect();
        for chosen in 0..1_u32 << all.len() {
            let edges: Vec<_> =
                all.iter().enumerate().filter(|(bit, _)| chosen >> bit & 1 == 1).map(|(_, edge)| *edge).collect();
            let DiagramLayout { boxes, edges: routes, width } = arrange(5, &edges);
            let lanes: Vec<_> = routes.iter().flat_map(|route| &route[1..route.len() - 1]).collect();
            for (index, one) in boxes.iter().enumerate() {
                let is_clear = |other: &GridPoint, room| other.row != one.row || (other.x - one.x).abs() > room;
                assert!(
                    boxes[..index].iter().all(|other| is_clear(other, BOX_WIDTH))
                        && lanes.iter().all(|lane| is_clear(lane, BOX_WIDTH / 2)),
                    "{edges:?}"
                );
                assert!((BOX_WIDTH / 2..=width - BOX_WIDTH / 2).contains(&one.x), "{edges:?}");
            }
            assert!(
                routes.iter().all(|route| route.windows(2).all(|pair| pair[1].row == pair[0].row + 1)),
                "{edges:?}"
            );
        }
    }
}
