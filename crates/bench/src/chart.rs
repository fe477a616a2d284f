//! Draws the per-second measurements as stacked panels: throughput, latency, each node's memory with and without its
//! customers, and CPU steal time.

use std::path::Path;

use anyhow::anyhow;
use plotters::coord::Shift;
use plotters::prelude::*;

use crate::numbers::{float, format_number};
use crate::recorder::{ChartMark, LatencyRecorder, SecondStats};

/// The width and height in pixels.
const SIZE: (u32, u32) = (1_100, 1_350);

/// Colours from the Okabe-Ito palette, which is safe for red-green colour blindness.
const COLOURS: [RGBColor; 4] =
    [RGBColor(0, 114, 178), RGBColor(230, 159, 0), RGBColor(213, 94, 0), RGBColor(0, 158, 115)];

/// One plot of the chart.
struct Panel {
    title: &'static str,
    /// Latencies from a millisecond to a second need a logarithmic axis.
    is_logarithmic: bool,
    lines: Vec<Line>,
}

struct Line {
    name: String,
    points: Vec<(f64, f64)>,
}

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;

type DrawResult = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// Writes the chart of a run.
pub(crate) fn draw(file: &Path, title: &str, recorder: &LatencyRecorder) -> anyhow::Result<()> {
    let root = SVGBackend::new(file, SIZE).into_drawing_area();
    draw_panels(&root, title, recorder).map_err(|error| anyhow!("cannot write {}: {error}", file.display()))
}

fn draw_panels(root: &Area<'_>, title: &str, recorder: &LatencyRecorder) -> DrawResult {
    root.fill(&WHITE)?;
    let areas = root.titled(title, ("sans-serif", 17))?.split_evenly((5, 1));
    for (panel, area) in panels(&recorder.seconds).iter().zip(&areas) {
        draw_panel(area, panel, &recorder.marks)?;
    }
    root.present()
}

fn panels(seconds: &[SecondStats]) -> [Panel; 5] {
    let line = |name: &str, value: fn(&SecondStats) -> Option<f64>| Line {
        name: name.to_owned(),
        points: seconds.iter().filter_map(|second| Some((second.seconds, value(second)?))).collect(),
    };
    let nodes = seconds.iter().map(|second| second.memory_mib.len()).max().unwrap_or_default();
    let of_nodes = |value: fn(&SecondStats, usize) -> Option<u64>| -> Vec<Line> {
        let point = |second: &SecondStats, node| Some((second.seconds, float(value(second, node)?)));
        let points = |node| seconds.iter().filter_map(|second| point(second, node)).collect();
        (0..nodes).map(|node| Line { name: format!("node {}", node + 1), points: points(node) }).collect()
    };
    [
        Panel {
            title: "events per second",
            is_logarithmic: false,
            lines: vec![line("events acknowledged, or timers fired", |second| Some(second.events_per_second))],
        },
        Panel {
            title: "call latency or timer delay, ms",
            is_logarithmic: true,
            lines: vec![
                line("median", |second| second.p50_ms),
                line("p99", |second| second.p99_ms),
                line("maximum", |second| second.max_ms),
            ],
        },
        Panel {
            title: "memory, MiB",
            is_logarithmic: false,
            lines: of_nodes(|second, node| second.memory_mib.get(node).copied()),
        },
        Panel {
            title: "memory excluding customer state, MiB",
            is_logarithmic: false,
            lines: of_nodes(|second, node| {
                second.memory_mib.get(node)?.checked_sub((*second.customers_mib.get(node)?)?)
            }),
        },
        Panel {
            title: "CPU time stolen from this virtual machine, %",
            is_logarithmic: false,
            lines: vec![line("stolen", |second| Some(second.stolen_percent))],
        },
    ]
}

fn draw_panel(area: &Area<'_>, panel: &Panel, marks: &[ChartMark]) -> DrawResult {
    // Clamp to 0.1 ms before taking the logarithm.
    let height = |value: f64| if panel.is_logarithmic { value.max(0.1).log10() } else { value };
    let points = || panel.lines.iter().flat_map(|line| &line.points);
    let width = points().map(|(at, _)| *at).fold(1.0, f64::max);
    let top = points().map(|(_, value)| height(*value)).fold(1.0, f64::max) * 1.05;
    let bottom = if panel.is_logarithmic { -1.0 } else { 0.0 };
    let mut chart = ChartBuilder::on(area)
        .caption(panel.title, ("sans-serif", 14))
        .margin(8)
        .x_label_area_size(22)
        .y_label_area_size(62)
        .build_cartesian_2d(0.0..width, bottom..top)?;
    let label = |value: &f64| format_number(if panel.is_logarithmic { 10_f64.powf(*value) } else { *value });
    chart
        .configure_mesh()
        .light_line_style(TRANSPARENT)
        .x_label_formatter(&|seconds: &f64| format!("{seconds:.0} s"))
        .y_label_formatter(&label)
        .draw()?;
    let grey = BLACK.mix(0.4);
    for ChartMark { seconds, what } in marks {
        chart.draw_series([PathElement::new(vec![(*seconds, bottom), (*seconds, top)], grey)])?;
        chart.draw_series([Text::new(what.clone(), (*seconds, top), ("sans-serif", 10).into_font().color(&grey))])?;
    }
    for (line, colour) in panel.lines.iter().zip(COLOURS.into_iter().cycle()) {
        let points = line.points.iter().map(|(at, value)| (*at, height(*value)));
        chart
            .draw_series(LineSeries::new(points, colour))?
            .label(line.name.as_str())
            .legend(move |(x, y)| PathElement::new(vec![(x, y), (x + 14, y)], colour));
    }
    chart.configure_series_labels().position(SeriesLabelPosition::LowerLeft).background_style(WHITE.mix(0.8)).draw()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_chart_shows_every_line_and_every_mark() {
        let mut recorder = LatencyRecorder::new();
        for milliseconds in [1, 20, 3_000] {
            recorder.record(Duration::from_millis(milliseconds), 50);
            recorder.end_second(vec![100, 120, 140], vec![Some(40), None, Some(60)]);
        }
        recorder.mark("kill -9 of node 2");
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("chart.svg");
        draw(&file, "soak", &recorder).unwrap();
        let text = std::fs::read_to_string(file).unwrap();
        for shown in ["soak", "median", "maximum", "node 3", "excluding customer state", "stolen", "kill -9 of node 2"]
        {
            assert!(text.contains(shown), "{shown} is missing");
        }
    }
}
