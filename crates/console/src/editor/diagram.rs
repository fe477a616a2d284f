//! Draws the steps of a draft as a diagram. Each box opens its step, and each edge has a "+" that inserts one.

use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::form::DocumentForm;
use super::graph::{self, ENTRY};
use super::{journey, step};
use crate::components::text::{count_with_noun, number};
use crate::pages::journey::diagram::{BOX_HEIGHT, box_contents, kind};
use crate::pages::journey::layout::{BOX_WIDTH, GridPoint, arrange, find_back_edges};

const ROW_HEIGHT: i64 = BOX_HEIGHT + 62;

/// How far below its box an edge has its "+".
const STUB: i64 = 32;

/// The contents of one box.
struct Card {
    kind: &'static str,
    title: String,
    line: String,
    /// The step that it opens, or empty for the entry. `None` for the end.
    opens: Option<String>,
    problems: usize,
}

/// Renders the diagram. `statistics` are those of the published journey, by step.
pub(super) fn render(form: &DocumentForm<'_>, statistics: &[pb::Figures]) -> Html {
    let edges = graph::edges(&form.tree);
    let page = form.editor.page.clone().with("add", "").with("step", "");
    let (cards, ends) = cards(form, &edges);
    let layout = arrange(cards.len(), &ends);
    let width = layout.width + 8;
    let height = layout.boxes.iter().map(|spot| top(*spot)).max().unwrap_or(0) + BOX_HEIGHT + 4;
    let names: Vec<_> =
        [(ENTRY, "")].into_iter().chain(edges.iter().map(|edge| (edge.at.as_str(), edge.label.as_str()))).collect();
    let open = form.editor.page.get("step");
    let adding = form.editor.page.get("add");
    html! { svg.picture width=(width) height=(height) viewBox={ "-4 0 " (width) " " (height) } role="group" aria-label="Steps of the journey" {
        @for (index, (card, spot)) in cards.iter().zip(&layout.boxes).enumerate() {
            @let note = match statistics.iter().find(|row| card.opens.as_ref() == Some(&row.step) && row.waiting > 0) {
                _ if card.problems > 0 => count_with_noun(card.problems as u64, "problem"),
                row => row.map_or_default(|row| format!("{} here now", number(row.waiting))),
            };
            g.wrong[card.problems > 0] transform={ "translate(" (spot.x - BOX_WIDTH / 2) " " (top(*spot)) ")" } {
                a class=(card.kind) href=[card.opens.as_ref().map(|id| format!("{}#panel", page.clone().with("step", id)))]
                    aria-current=[(adding.is_empty() && card.opens.as_deref() == Some(open)).then_some("true")] {
                    (box_contents(card.kind, &card.title, &card.line, &note))
                }
            }
            @for (edge, x) in ports(index, &ends, &layout.edges) {
                @let (at, label) = names[edge];
                @let y = top(*spot) + BOX_HEIGHT;
                path.edge d=(curve(x, &layout.edges[edge])) {}
                text.outcome x=(x) y=(y + 15) { (one_line(label, 12)) }
                @if form.editor.may_edit {
                    a.plus href={ (page.clone().with("add", at)) "#panel" } aria-current=[(adding == at).then_some("true")]
                        aria-label={ "Add a step after " (card.title) @if !label.is_empty() { ": " (label) } } {
                        circle cx=(x) cy=(y + STUB) r="12" {}
                        path.sign d={ "M" (x - 5) " " (y + STUB) "h10m-5 -5v10" } {}
                    }
                }
            }
        }
    } }
}

/// Returns the boxes (the entry, each step, the end and one for each loop) and the `(from, to)` box indexes of each
/// edge. The entry's edge is first.
fn cards(form: &DocumentForm<'_>, edges: &[graph::DraftEdge]) -> (Vec<Card>, Vec<(usize, usize)>) {
    let steps = graph::steps(&form.tree);
    let problems = |file: &str, at: &str| form.editor.check.at(file, at).filter(|finding| finding.is_problem).count();
    let title = "Entry".to_owned();
    let line = journey::describe_entry(form);
    let mut cards =
        vec![Card { kind: "entry", title, line, opens: Some(String::new()), problems: problems(&form.file, "entry") }];
    cards.extend(steps.iter().enumerate().map(|(index, step)| Card {
        kind: kind(graph::kind(step)),
        title: step::title(step).to_owned(),
        line: step::describe(step),
        opens: Some(graph::id(step).to_owned()),
        problems: problems(&form.file, &format!("steps[{index}]"))
            + step["message"]["template"].as_str().map_or(0, |id| problems(&format!("Template/{id}"), "")),
    }));
    let target = |edge: &graph::DraftEdge| {
        steps.iter().position(|step| Some(graph::id(step)) == edge.to.as_deref()).unwrap_or(steps.len())
    };
    let mut ends: Vec<_> =
        [(0, 1)].into_iter().chain(edges.iter().map(|edge| (edge.from + 1, target(edge) + 1))).collect();
    if ends.iter().any(|(_, to)| *to == cards.len()) {
        cards.push(Card {
            kind: "end",
            title: "End".to_owned(),
            line: "The journey is complete".to_owned(),
            opens: None,
            problems: 0,
        });
    }
    for (is_loop, (_, to)) in find_back_edges(cards.len(), &ends).into_iter().zip(&mut ends) {
        if is_loop {
            let title = format!("Back to {}", cards[*to].title);
            let opens = cards[*to].opens.clone();
            *to = cards.len();
            cards.push(Card { kind: "back", title, line: "Loop".to_owned(), opens, problems: 0 });
        }
    }
    (cards, ends)
}

/// The edges that leave a box, each at its own position. Two edges with the same target each need their "+".
fn ports(from: usize, ends: &[(usize, usize)], routes: &[Vec<GridPoint>]) -> Vec<(usize, i64)> {
    let mut edges: Vec<_> = (0..ends.len()).filter(|edge| ends[*edge].0 == from).collect();
    edges.sort_by_key(|edge| routes[*edge][1].x);
    let pitch = BOX_WIDTH / i64::try_from(edges.len().max(1)).unwrap_or(1);
    edges
        .into_iter()
        .zip(0..)
        .map(|(edge, port)| (edge, routes[edge][0].x - BOX_WIDTH / 2 + pitch / 2 + port * pitch))
        .collect()
}

fn curve(port: i64, route: &[GridPoint]) -> String {
    let mut parts = vec![format!("M{port} {}", top(route[0]) + BOX_HEIGHT)];
    let mut x = port;
    for spot in &route[1..] {
        let start = top(*spot) - ROW_HEIGHT + BOX_HEIGHT + STUB;
        let end = top(*spot);
        parts.push(format!("V{start}C{x} {end} {} {start} {} {end}", spot.x, spot.x));
        x = spot.x;
    }
    parts.concat()
}

fn top(spot: GridPoint) -> i64 {
    4 + spot.row * ROW_HEIGHT
}
