//! A brand's colours, combined so that text has a contrast of at least 4.5 (WCAG 2, level AA).

use super::{Brand, Rgb};

const COLOUR_DEFAULT: Rgb = [0x1f, 0x5f, 0xbf];
const BACKGROUND_DEFAULT: Rgb = [0xf4, 0xf5, 0xf7];

/// The colour of headings and links if the brand's is too light for text. A darkened orange would be brown.
const TEXT: Rgb = [0x26, 0x26, 0x2a];

/// The maximum luminance behind white text. Black text is readable on anything lighter.
const BEHIND_WHITE_MAX: f64 = 0.18;

/// The minimum luminance of a light background.
const BACKGROUND_MIN: f64 = 0.8;
/// The maximum luminance of text on a light background.
const ON_LIGHT_MAX: f64 = 0.135;

/// The minimum luminance of text in dark mode.
const ON_DARK_MIN: f64 = 0.45;

/// Colours in the notation of CSS.
#[derive(Debug, Clone)]
pub struct Palette {
    /// The brand's exact colour, for buttons.
    pub button: String,
    /// For the label of a button.
    pub on_button: &'static str,
    /// For text on a light background.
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
            button: css(colour),
            on_button: if luminance(colour) <= BEHIND_WHITE_MAX { "#ffffff" } else { "#000000" },
            accent: css(if luminance(colour) <= ON_LIGHT_MAX { colour } else { TEXT }),
            accent_on_dark: css(lightened(colour, ON_DARK_MIN)),
            background: css(lightened(self.background.unwrap_or(BACKGROUND_DEFAULT), BACKGROUND_MIN)),
        }
    }
}

/// Lightens a colour until it has the luminance. The loop ends, because the steps lead to white.
fn lightened(mut colour: Rgb, luminance_min: f64) -> Rgb {
    while luminance(colour) < luminance_min {
        colour = colour.map(|channel| channel.saturating_add(4));
    }
    colour
}

fn css([red, green, blue]: Rgb) -> String {
    format!("#{red:02x}{green:02x}{blue:02x}")
}

/// Returns the relative luminance of an sRGB colour, from 0 to 1.
fn luminance(colour: Rgb) -> f64 {
    let linear = |value: f64| if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) };
    let [red, green, blue] = colour.map(|channel| linear(f64::from(channel) / 255.0));
    0.2126 * red + 0.7152 * green + 0.0722 * blue
}
