//! A journey as boxes and ways, each way as thick as it is used. A way back ends in a link to its step.

use std::fmt::Write;

use baton_model::printable::one_line;
use maud::{Markup, html};

use super::Counted;
use super::layout::{BOX_WIDTH, Spot, arrange, loops};
use super::list::{name, ways};
use crate::parts::figures::total;
use crate::parts::text::{number, real};

pub(crate) const BOX_HEIGHT: i64 = 54;
const ROW_HEIGHT: i64 = BOX_HEIGHT + 44;
const MARGIN: i64 = 4;

/// Pictures of these widths shrink to their room. Wider ones could not be read then, and scroll.
const SHRINKS: std::ops::Range<i64> = 600..1_000;

/// What fits into the lines of a box, and beside a way.
const TITLE_CHARS: usize = 27;
const LINE_CHARS: usize = 40;
const LABEL_CHARS: usize = 16;

#[derive(Default)]
struct Card {
    kind: &'static str,
    title: String,
    line: String,
    /// The step that it opens; empty for the journey as a whole.
    opens: String,
    /// Enrolments that left by none of its ways.
    ended: u64,
}

struct Edge {
    ends: (usize, usize),
    when: String,
    count: u64,
}

pub(super) fn of(counted: &Counted<'_>) -> Markup {
    let (cards, ways) = graph(counted);
    let layout = arrange(cards.len(), &ways.iter().map(|way| way.ends).collect::<Vec<_>>());
    let width = layout.width + 2 * MARGIN;
    let height = layout.boxes.iter().map(|spot| top(*spot)).max().unwrap_or(0) + BOX_HEIGHT + MARGIN;
    let most = real(ways.iter().map(|way| way.count).max().unwrap_or(0).max(1));
    let open = counted.page.get("step");
    html! {
        svg.picture.shrinks[SHRINKS.contains(&width)] width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) } role="group"
            aria-label="Picture of the steps. The list view shows the same steps and branches as text." {
            g aria-hidden="true" {
                @for (way, route) in ways.iter().zip(&layout.ways) {
                    path.way.unused[way.count == 0] d=(path(route)) stroke-width=(format!("{:.1}", 1.5 + 10.0 * real(way.count) / most)) {}
                }
                @for (way, route) in ways.iter().zip(&layout.ways) { (label(way, route)) }
            }
            @for (place, (card, spot)) in cards.iter().zip(&layout.boxes).enumerate() {
                @let ended = if card.ended > 0 { format!("{} exited", number(card.ended)) } else { String::new() };
                @let is_open = !open.is_empty() && card.opens == open && card.kind != "back";
                g id={ "box" (place) } transform={ "translate(" (spot.x + MARGIN - BOX_WIDTH / 2) " " (top(*spot)) ")" } {
                    a class=(card.kind) href=(counted.open(&card.opens)) aria-current=[is_open.then_some("true")] {
                        (face(card.kind, &card.title, &card.line, &ended))
                    }
                }
            }
        }
    }
}

/// The entry, each step, then a box for the end and for each way back.
fn graph(counted: &Counted<'_>) -> (Vec<Card>, Vec<Edge>) {
    let steps = &counted.journey.steps;
    let entered = counted.at("").entered;
    let mut cards = vec![Card {
        kind: "entry",
        title: counted.journey.entry.clone(),
        line: format!("{} entered", number(entered)),
        ..Card::default()
    }];
    cards.extend(steps.iter().map(|step| Card {
        kind: kind(&step.kind),
        title: name(step).to_owned(),
        line: counted.line(step),
        opens: step.id.clone(),
        ended: total(counted.ended_early(step)),
    }));
    let end = cards.len();
    let mut all = Vec::new();
    all.extend(steps.first().map(|first| Edge {
        ends: (0, 1),
        when: String::new(),
        count: entered.min(counted.at(&first.id).entered),
    }));
    for (place, step) in steps.iter().enumerate() {
        let target = |to: &str| steps.iter().position(|other| other.id == to).map_or(end, |there| there + 1);
        all.extend(ways(step).into_iter().map(|(to, when)| Edge {
            ends: (place + 1, target(to)),
            when,
            count: counted.went(&step.id, to),
        }));
    }
    if let Some(ended) =
        all.iter().filter(|way| way.ends.1 == end).map(|way| way.count).reduce(|sum, count| sum + count)
    {
        cards.push(Card {
            kind: "end",
            title: "End".to_owned(),
            line: format!("{} completed", number(ended)),
            ..Card::default()
        });
    }
    let is_loop = loops(cards.len(), &all.iter().map(|way| way.ends).collect::<Vec<_>>());
    for (way, _) in all.iter_mut().zip(is_loop).filter(|(_, is_loop)| *is_loop) {
        let Card { title, opens, .. } = &cards[way.ends.1];
        cards.push(Card {
            kind: "back",
            title: format!("Back to {title}"),
            line: "loop".to_owned(),
            opens: opens.clone(),
            ended: 0,
        });
        way.ends.1 = cards.len() - 1;
    }
    (cards, all)
}

/// The contents of a box. `note` is at the right of its title.
pub(crate) fn face(kind: &str, title: &str, line: &str, note: &str) -> Markup {
    html! {
        title { (title) ": " (line) }
        rect width=(BOX_WIDTH) height=(BOX_HEIGHT) rx="11" {}
        path.sign d=(sign(kind)) {}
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

/// Drawn, since not every machine has a font with them.
fn sign(kind: &str) -> &'static str {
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

fn top(spot: Spot) -> i64 {
    MARGIN + spot.row * ROW_HEIGHT
}

fn path(route: &[Spot]) -> String {
    let mut path = String::new();
    for pair in route.windows(2) {
        let [from, to] = [pair[0].x + MARGIN, pair[1].x + MARGIN];
        let start = top(pair[0]) + BOX_HEIGHT;
        let end = top(pair[1]);
        let middle = i64::midpoint(start, end);
        let begin = if path.is_empty() { 'M' } else { 'L' };
        // Writing to a text cannot fail.
        let _ = write!(path, "{begin}{from} {start}C{from} {middle} {to} {middle} {to} {end}");
    }
    path
}

/// In the first lane of a long way, else halfway.
fn label(way: &Edge, route: &[Spot]) -> Markup {
    let when = one_line(&way.when, LABEL_CHARS);
    let count = number(way.count);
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

/// A line with its middle there, on a ground that hides the way.
fn tag(x: i64, y: i64, words: &str, count: &str) -> Markup {
    let width = i64::try_from(words.chars().count() * 6 + count.len() * 8 + 8).unwrap_or(BOX_WIDTH);
    html! { g.label {
        rect x=(x + MARGIN - width / 2) y=(y - 9) width=(width) height="18" rx="9" {}
        text x=(x + MARGIN) y=(y + 4) { (words) tspan { (count) } }
    } }
}
