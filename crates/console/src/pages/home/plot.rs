//! The two charts of Home: bars with the names of broadcasts, and a curve. Horizontal positions are percentages, so
//! that a chart fills any width without stretching its text.

use maud::{Html, html};

use crate::components::text::to_f64;

/// The heights of the drawing areas, and the room above and below them for labels, in pixels.
const BARS_HEIGHT: f64 = 148.0;
const CURVE_HEIGHT: f64 = 80.0;
const MARGIN: f64 = 22.0;

/// The approximate width of one character of a label, as a percentage of the narrowest chart that shows labels.
const CHARACTER_WIDTH: f64 = 1.0;

/// A longer label is cut to this.
const LABEL_CHARS_MAX: usize = 24;

/// One day of a chart.
pub(super) struct PlotPoint {
    pub(super) day: String,
    pub(super) value: f64,
    /// The name of the broadcast that went out on that day.
    pub(super) broadcast: Option<String>,
}

/// Maps values to heights, between two round numbers.
struct Scale {
    low: f64,
    high: f64,
    height: f64,
}

/// Renders a bar for each day. `summary` replaces the chart for screen readers.
pub(super) fn bars(summary: &str, points: &[PlotPoint], format: impl Fn(f64) -> String) -> Html {
    let scale = Scale::covering(points.iter().map(|point| point.value).chain([0.0]), BARS_HEIGHT);
    let pitch = 100.0 / to_f64(points.len().max(1) as u64);
    let centre = |index: usize| (to_f64(index as u64) + 0.5) * pitch;
    let date_interval = if points.len() > 10 { 7 } else { 2 };
    let chart = html! {
        @for (index, point) in points.iter().enumerate() {
            @let top = scale.y(point.value.max(0.0));
            @let height = (scale.y(point.value) - scale.y(0.0)).abs();
            rect.marked[point.broadcast.is_some()] x=(percent(centre(index) - pitch * 0.38))
                width=(percent(pitch * 0.76)) y=(top) height=(height) rx="2"
            {
                title { (point.day) ": " (format(point.value)) }
            }
            @if index % date_interval == 0 {
                text x=(percent(centre(index))) y=(scale.bottom() + 18.0) text-anchor="middle" { (point.day) }
            }
        }
        @for (x, label, value) in labels(points, pitch) {
            text.named x=(percent(x)) y=(scale.y(value.max(0.0)) - 7.0) text-anchor="middle" { (label) }
        }
    };
    scale.frame(summary, &format, &chart)
}

/// Renders a line through the days.
pub(super) fn curve(summary: &str, points: &[PlotPoint], format: impl Fn(f64) -> String) -> Html {
    let scale = Scale::covering(points.iter().map(|point| point.value), CURVE_HEIGHT);
    let width = points.len().saturating_sub(1).max(1);
    let line: Vec<_> = points.iter().enumerate().map(|(x, point)| format!("{x},{}", scale.y(point.value))).collect();
    let line = line.join(" ");
    let bottom = scale.bottom();
    let chart = html! {
        svg viewBox={ "0 0 " (width) " " (bottom) } height=(bottom) preserveAspectRatio="none" {
            polygon.area points={ "0," (bottom) " " (line) " " (width) "," (bottom) } {}
            polyline.curve points=(line) {}
        }
        @if let [first, .., last] = points {
            text y=(bottom + 18.0) { (first.day) }
            text x="100%" y=(bottom + 18.0) text-anchor="end" { (last.day) }
        }
    };
    scale.frame(summary, &format, &chart)
}

/// Places the names of the broadcasts, as `(centre, label, value)`. Of two that would overlap, the one on the higher
/// bar stays.
fn labels(points: &[PlotPoint], pitch: f64) -> Vec<(f64, String, f64)> {
    let half_width = |label: &str| to_f64(label.chars().count() as u64) * CHARACTER_WIDTH / 2.0;
    let mut named: Vec<_> =
        points.iter().zip(0_u32..).filter_map(|(it, index)| Some((it.broadcast.as_ref()?, index, it.value))).collect();
    named.sort_by(|one, other| other.2.total_cmp(&one.2));
    let mut placed: Vec<(f64, String, f64)> = Vec::new();
    for (name, index, value) in named {
        let label: String = name.chars().take(LABEL_CHARS_MAX).collect();
        let reach = half_width(&label);
        let x = ((f64::from(index) + 0.5) * pitch).clamp(reach, 100.0 - reach);
        if placed.iter().all(|(other_x, other, _)| (x - other_x).abs() >= reach + half_width(other)) {
            placed.push((x, label, value));
        }
    }
    placed
}

impl Scale {
    /// Returns a scale of two equal steps, each of which is 1, 2, 3 or 5 times a power of ten.
    fn covering(values: impl Iterator<Item = f64>, height: f64) -> Self {
        let (least, most) =
            values.fold((f64::MAX, f64::MIN), |(least, most), value| (value.min(least), value.max(most)));
        let magnitude = 10_f64.powf(((most - least) / 2.0).max(1.0).log10().floor());
        let with_step = |factor: f64| {
            let step = factor * magnitude;
            let low = (least / step).floor() * step;
            Self { low, high: low + 2.0 * step, height }
        };
        let mut scales = [1.0, 2.0, 3.0, 5.0, 10.0].into_iter().map(with_step);
        scales.find(|scale| scale.high >= most).unwrap_or_else(|| with_step(20.0))
    }

    fn y(&self, value: f64) -> f64 {
        (self.bottom() - (value - self.low) / (self.high - self.low) * self.height).round()
    }

    fn bottom(&self) -> f64 {
        MARGIN + self.height
    }

    /// Renders the grid with its values, and the chart above it.
    fn frame(&self, summary: &str, format: &impl Fn(f64) -> String, chart: &Html) -> Html {
        html! { div.plot { svg height=(self.bottom() + MARGIN) role="img" aria-label=(summary) {
            @for value in [self.low, f64::midpoint(self.low, self.high), self.high] {
                line x2="100%" y1=(self.y(value)) y2=(self.y(value)) {}
                text x="-8" y=(self.y(value) + 4.0) text-anchor="end" { (format(value)) }
            }
            (chart)
        } } }
    }
}

fn percent(position: f64) -> String {
    format!("{position:.1}%")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scale_covers_its_values_with_round_numbers() {
        for (values, expected) in [
            ([0.0, 1_913.0], [0.0, 2_000.0]),
            ([5_296.0, 5_587.0], [5_200.0, 5_600.0]),
            ([-30.0, 90.0], [-100.0, 100.0]),
            ([0.0, 0.0], [0.0, 2.0]),
        ] {
            let Scale { low, high, .. } = Scale::covering(values.into_iter(), 100.0);
            assert_eq!(format!("{low}..{high}"), format!("{}..{}", expected[0], expected[1]));
        }
    }

    #[test]
    fn of_two_overlapping_labels_the_higher_stays() {
        let point =
            |value, name: Option<&str>| PlotPoint { day: String::new(), value, broadcast: name.map(str::to_owned) };
        let mut points: Vec<_> = (0..30).map(|_| point(0.0, None)).collect();
        points[10] = point(1.0, Some("Brewing guide"));
        points[11] = point(2.0, Some("Early taste"));
        points[20] = point(0.5, Some("First flush"));
        let placed: Vec<_> = labels(&points, 100.0 / 30.0).into_iter().map(|(_, label, _)| label).collect();
        assert_eq!(placed, ["Early taste", "First flush"]);
    }
}
