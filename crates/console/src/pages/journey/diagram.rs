//! Draws a journey as boxes and edges. The thickness of an edge shows how often it is used. A back edge ends in a link
//! to its step.

use std::fmt::Write;

use baton_model::printable::one_line;
use maud::{Html, html};

use super::JourneyView;
use super::layout::{BOX_WIDTH, GridPoint, arrange, find_back_edges};
use super::list::{name, successors};
use crate::components::stats::total;
use crate::components::text::{number, to_f64};

pub(crate) const BOX_HEIGHT: i64 = 54;
const ROW_HEIGHT: i64 = BOX_HEIGHT + 44;
const MARGIN: i64 = 4;

/// Diagrams of these widths shrink to fit. Wider ones would become unreadable, so they scroll.
const SHRINKABLE_WIDTHS: std::ops::Range<i64> = 600..1_000;

/// The characters that fit into the two lines of a box, and into the label of an edge.
const TITLE_CHARS: usize = 27;
const LINE_CHARS: usize = 40;
const LABEL_CHARS: usize = 16;

/// The contents of one box.
#[derive(Default)]
struct Card {
    kind: &'static str,
    title: String,
    line: String,
    /// The step that it opens; empty for the journey as a whole.
    opens: String,
    /// The enrolments that ended here without following an edge.
    ended: u64,
}

struct Edge {
    ends: (usize, usize),
    when: String,
    count: u64,
}

pub(super) fn render(view: &JourneyView<'_>) -> Html {
    let (cards, edges) = graph(view);
    let layout = arrange(cards.len(), &edges.iter().map(|edge| edge.ends).collect::<Vec<_>>());
    let width = layout.width + 2 * MARGIN;
    let height = layout.boxes.iter().map(|spot| top(*spot)).max().unwrap_or(0) + BOX_HEIGHT + MARGIN;
    let most = to_f64(edges.iter().map(|edge| edge.count).max().unwrap_or(0).max(1));
    let open = view.page.get("step");
    html! {
        svg.picture.shrinks[SHRINKABLE_WIDTHS.contains(&width)] width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) } role="group"
            aria-label="Picture of the steps. The list view shows the same steps and branches as text." {
            g aria-hidden="true" {
                @for (edge, route) in edges.iter().zip(&layout.edges) {
                    path.way.unused[edge.count == 0] d=(path(route)) stroke-width=(format!("{:.1}", 1.5 + 10.0 * to_f64(edge.count) / most)) {}
                }
                @for (edge, route) in edges.iter().zip(&layout.edges) { (label(edge, route)) }
            }
            @for (index, (card, spot)) in cards.iter().zip(&layout.boxes).enumerate() {
                @let ended = if card.ended > 0 { format!("{} exited", number(card.ended)) } else { String::new() };
                @let is_open = !open.is_empty() && card.opens == open && card.kind != "back";
                g id={ "box" (index) } transform={ "translate(" (spot.x + MARGIN - BOX_WIDTH / 2) " " (top(*spot)) ")" } {
                    a class=(card.kind) href=(view.step_url(&card.opens)) aria-current=[is_open.then_some("true")] {
                        (box_contents(card.kind, &card.title, &card.line, &ended))
                    }
                }
            }
        }
    }
}

/// Returns the boxes and edges. The boxes are the entry, each step, the end, and one for each back edge.
fn graph(view: &JourneyView<'_>) -> (Vec<Card>, Vec<Edge>) {
    let steps = &view.journey.steps;
    let entered = view.step_stats("").entered;
    let mut cards = vec![Card {
        kind: "entry",
        title: view.journey.entry.clone(),
        line: format!("{} entered", number(entered)),
        ..Card::default()
    }];
    cards.extend(steps.iter().map(|step| Card {
        kind: kind(&step.kind),
        title: name(step).to_owned(),
        line: view.step_summary(step),
        opens: step.id.clone(),
        ended: total(view.ended_early(step)),
    }));
    let end = cards.len();
    let mut all = Vec::new();
    all.extend(steps.first().map(|first| Edge {
        ends: (0, 1),
        when: String::new(),
        count: entered.min(view.step_stats(&first.id).entered),
    }));
    for (index, step) in steps.iter().enumerate() {
        let target = |to: &str| steps.iter().position(|other| other.id == to).map_or(end, |there| there + 1);
        all.extend(successors(step).into_iter().map(|(to, when)| Edge {
            ends: (index + 1, target(to)),
            when,
            count: view.transition_count(&step.id, to),
        }));
    }
    if let Some(ended) =
        all.iter().filter(|edge| edge.ends.1 == end).map(|edge| edge.count).reduce(|sum, count| sum + count)
    {
        cards.push(Card {
            kind: "end",
            title: "End".to_owned(),
            line: format!("{} completed", number(ended)),
            ..Card::default()
        });
    }
    let is_loop = find_back_edges(cards.len(), &all.iter().map(|edge| edge.ends).collect::<Vec<_>>());
    for (edge, _) in all.iter_mut().zip(is_loop).filter(|(_, is_loop)| *is_loop) {
        let Card { title, opens, .. } = &cards[edge.ends.1];
        cards.push(Card {
            kind: "back",
            title: format!("Back to {title}"),
            line: "loop".to_owned(),
            opens: opens.clone(),
            ended: 0,
        });
        edge.ends.1 = cards.len() - 1;
    }
    (cards, all)
}

/// The contents of a box. `note` is at the right of its title.
pub(crate) fn box_contents(kind: &str, title: &str, line: &str, note: &str) -> Html {
    html! {
        title { (title) ": " (line) }
        rect width=(BOX_WIDTH) height=(BOX_HEIGHT) rx="11" {}
        path.sign d=(icon_path(kind)) {}
        text.name x="36" y="23" { (one_line(title, TITLE_CHARS.saturating_sub(note.len() * 5 / 4))) }
        @if !note.is_empty() { text.remark x=(BOX_WIDTH - 12) y="23" text-anchor="end" { (note) } }
        text x="14" y="42" { (one_line(line, LINE_CHARS)) }
    }
}

pub(crate) fn kind(step: &str) -> &'static str {
    match step {
        "message" => "message",
        "delay" | "wait_for" | "time_window" | "digest" | "approval" | "recommend" => "waits",
        "branch" | "split" | "throttle" => "choice",
        "exit" => "end",
        _ => "work",
    }
}

/// Returns the SVG path of a step's icon. Icons are drawn because not every machine has a font with them.
fn icon_path(kind: &str) -> &'static str {
    match kind {
        "entry" => "M17 13l10 5.5l-10 5.5z",
        "message" => "M14 14h14v10h-14zM14 14l7 6l7 -6",
        "waits" => "M21 12a6.5 6.5 0 1 0 .01 0M21 15v4h3",
        "choice" => "M21 12l7 6.5l-7 6.5l-7 -6.5z",
        "end" => "M16 14h10v10h-10z",
        "back" => "M21 25v-12M16 18l5 -5l5 5",
        _ => "M15 15h12M15 19h12M15 23h8",
    }
}

fn top(spot: GridPoint) -> i64 {
    MARGIN + spot.row * ROW_HEIGHT
}

fn path(route: &[GridPoint]) -> String {
    let mut path = String::new();
    for pair in route.windows(2) {
        let [from, to] = [pair[0].x + MARGIN, pair[1].x + MARGIN];
        let start = top(pair[0]) + BOX_HEIGHT;
        let end = top(pair[1]);
        let middle = i64::midpoint(start, end);
        let begin = if path.is_empty() { 'M' } else { 'L' };
        // Writing to a string cannot fail.
        let _ = write!(path, "{begin}{from} {start}C{from} {middle} {to} {middle} {to} {end}");
    }
    path
}

/// Renders the label of an edge: in its first lane if it has lanes, and otherwise halfway.
fn label(edge: &Edge, route: &[GridPoint]) -> Html {
    let when = one_line(&edge.when, LABEL_CHARS);
    let count = number(edge.count);
    match route {
        [from, to] => {
            let when = if when.is_empty() { when } else { format!("{when} · ") };
            tag(i64::midpoint(from.x, to.x), i64::midpoint(top(*from) + BOX_HEIGHT, top(*to)), &when, &count)
        }
        [_, lane, ..] => {
            html! { @if !when.is_empty() { (tag(lane.x, top(*lane) + 18, &when, "")) } (tag(lane.x, top(*lane) + 35, "", &count)) }
        }
        _ => html! {},
    }
}

/// Renders a line of text centred at `(x, y)`, on a background that hides the edge.
fn tag(x: i64, y: i64, words: &str, count: &str) -> Html {
    let width = i64::try_from(words.chars().count() * 6 + count.len() * 8 + 8).unwrap_or(BOX_WIDTH);
    html! { g.label {
        rect x=(x + MARGIN - width / 2) y=(y - 9) width=(width) height="18" rx="9" {}
        text x=(x + MARGIN) y=(y + 4) { (words) tspan { (count) } }
    } }
}
