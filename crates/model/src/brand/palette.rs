//! A brand's colours, darkened or lightened until text has a contrast of at least 4.5 (WCAG 2, level AA).

use super::{Brand, Rgb};

const COLOUR_DEFAULT: Rgb = [0x1f, 0x5f, 0xbf];
const BACKGROUND_DEFAULT: Rgb = [0xf4, 0xf5, 0xf7];

/// The minimum luminance of a light background.
const BACKGROUND_MIN: f64 = 0.8;
/// The maximum luminance of text on a light background.
const ON_LIGHT_MAX: f64 = 0.135;

/// The minimum luminance of text in dark mode.
const ON_DARK_MIN: f64 = 0.45;

/// Colours in the notation of CSS.
#[derive(Debug, Clone)]
pub struct Palette {
    /// For text on a light background, and behind white text.
    pub accent: String,
    /// For text in dark mode.
    pub accent_on_dark: String,
    /// For the background in light mode.
    pub background: String,
}

impl Brand {
    /// Returns the colours of pages and emails.
    pub fn palette(&self) -> Palette {
        let colour = self.colour.unwrap_or(COLOUR_DEFAULT);
        Palette {
            accent: adjust_until_readable(colour, darker, |luminance| luminance <= ON_LIGHT_MAX),
            accent_on_dark: adjust_until_readable(colour, lighter, |luminance| luminance >= ON_DARK_MIN),
            background: adjust_until_readable(self.background.unwrap_or(BACKGROUND_DEFAULT), lighter, |luminance| {
                luminance >= BACKGROUND_MIN
            }),
        }
    }
}

/// Applies `step` to each channel until the luminance is readable, and returns the CSS colour. The loop ends, because
/// the steps lead to black or white.
fn adjust_until_readable(mut colour: Rgb, step: fn(u8) -> u8, is_readable: fn(f64) -> bool) -> String {
    while !is_readable(luminance(colour)) {
        colour = colour.map(step);
    }
    let [red, green, blue] = colour;
    format!("#{red:02x}{green:02x}{blue:02x}")
}

fn darker(channel: u8) -> u8 {
    channel - channel.div_ceil(32)
}

fn lighter(channel: u8) -> u8 {
    channel.saturating_add(4)
}

/// Returns the relative luminance of an sRGB colour, from 0 to 1.
fn luminance(colour: Rgb) -> f64 {
    let linear = |value: f64| if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) };
    let [red, green, blue] = colour.map(|channel| linear(f64::from(channel) / 255.0));
    0.2126 * red + 0.7152 * green + 0.0722 * blue
}
