//! The table of Liquid filters, with their argument counts and a limit on the size of their results.
//!
//! In an HTML part, a string mixes *markup*, which the author wrote and is not escaped, with *text*, which is. Most
//! filters preserve that distinction, and `MarkupHandling` describes the others.

#![expect(clippy::unnecessary_wraps, reason = "a filter that cannot fail is called like the others")]

use baton_journey::suggestions::closest_name;

use crate::html::{markup, plain, strip_marks, swap_marks};
use crate::render::budget::{RenderBudget, VALUE_BYTES};
use crate::value::LiquidValue;

mod by_field;
pub(crate) mod date;
mod encoding;
mod list;
mod local;
mod markup;
mod money;
mod number;
mod text;

/// The most bytes of a value that a filter makes or a `capture` takes, summed over its items. Beyond it, rendering
/// fails.
pub(crate) const VALUE_BYTES_MAX: usize = 256 * 1024;

/// The output of a filter, or an error message.
type FilterResult = Result<LiquidValue, String>;

#[derive(Debug)]
pub(crate) struct LiquidFilter {
    pub(crate) name: &'static str,
    /// The fewest and the most arguments.
    arguments: (usize, usize),
    run: fn(&FilterInput<'_>) -> FilterResult,
    markup_handling: MarkupHandling,
}

/// The value and arguments that a filter is applied to.
#[derive(Debug, Clone)]
pub(crate) struct FilterInput<'a> {
    pub(crate) value: LiquidValue,
    pub(crate) arguments: Vec<LiquidValue>,
    /// Whether the first argument is a string literal in the template.
    pub(crate) is_first_literal: bool,
    /// When the message goes out.
    pub(crate) now: Option<&'a LiquidValue>,
    /// The variable `message`, which has the language and the time zone.
    pub(crate) message: Option<&'a LiquidValue>,
    /// Whether the template prints the time of day of any value.
    pub(crate) prints_times: bool,
    /// The caller has already charged for one pass over the value and the arguments. A filter charges for any further
    /// work.
    pub(crate) budget: &'a RenderBudget,
}

impl FilterInput<'_> {
    /// Returns a field of the variable `message`, or an empty string.
    fn message_field(&self, name: &str) -> String {
        self.message.and_then(|message| message.field(name)).map_or_default(|value| value.to_text().into_owned())
    }

    fn argument(&self, index: usize) -> &LiquidValue {
        self.arguments.get(index).unwrap_or(&LiquidValue::Nil)
    }

    fn arguments_weight(&self) -> usize {
        self.arguments.iter().map(LiquidValue::weight).sum()
    }
}

/// What a filter does with markup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MarkupHandling {
    /// Markup stays markup, and text stays text.
    Preserve,
    /// The whole result is markup.
    MakeMarkup,
    /// The whole result is text.
    MakeText,
    /// The filter inserts markup into its input.
    AddMarkup,
    /// The filter removes tags from both markup and text.
    RemoveTags,
    /// The filter searches for its first argument: as markup if the input contains that, and otherwise as text.
    Search,
}

const fn filter(
    name: &'static str,
    fewest: usize,
    most: usize,
    run: fn(&FilterInput<'_>) -> FilterResult,
) -> LiquidFilter {
    LiquidFilter { name, arguments: (fewest, most), run, markup_handling: MarkupHandling::Preserve }
}

impl LiquidFilter {
    const fn with_markup(self, markup_handling: MarkupHandling) -> Self {
        Self { markup_handling, ..self }
    }

    /// Looks up a filter. The error suggests an alternative.
    pub(crate) fn from_name(name: &str) -> Result<&'static Self, String> {
        if let Some(filter) = FILTERS.iter().find(|filter| filter.name == name) {
            return Ok(filter);
        }
        let names: Vec<&str> = FILTERS.iter().map(|filter| filter.name).collect();
        let advice = closest_name(name, &names).map_or_default(|meant| format!(": did you mean `{meant}`?"));
        Err(format!("unknown filter `{name}`{advice}"))
    }

    pub(crate) fn check_count(&self, count: usize) -> Result<(), String> {
        let (fewest, most) = self.arguments;
        let wanted = match (fewest, most) {
            _ if (fewest..=most).contains(&count) => return Ok(()),
            (_, 0) => "no arguments".to_owned(),
            (1, 1) => "one argument".to_owned(),
            _ if fewest == most => format!("{most} arguments"),
            _ => format!("{fewest} to {most} arguments"),
        };
        Err(format!("`{}` takes {wanted}, but was given {count}", self.name))
    }

    pub(crate) fn run(&self, input: FilterInput<'_>, is_html: bool) -> FilterResult {
        let budget = input.budget;
        budget.charge_each(1, input.value.weight() + input.arguments_weight())?;
        budget.release(&input.value);
        let value = if is_html { self.run_in_html(input)? } else { (self.run)(&input)? };
        let weight = value.weight();
        if weight > VALUE_BYTES_MAX {
            return Err(too_long());
        }
        // Charge for the result, because the template can store it. It is at most a few times larger than the input,
        // which is already charged.
        let items = if let LiquidValue::List(items) = &value { items.len() } else { 0 };
        budget.charge(weight + items * VALUE_BYTES).map(|()| value)
    }

    fn run_in_html(&self, mut input: FilterInput<'_>) -> FilterResult {
        let read = |input: &mut FilterInput<'_>, rewrite: fn(&str) -> String| {
            input.value = rewritten(&input.value, rewrite);
            (self.run)(input)
        };
        let plain = |text: &str| plain(text).into_owned();
        match self.markup_handling {
            MarkupHandling::MakeMarkup => read(&mut input, plain).map(|result| rewritten(&result, markup)),
            MarkupHandling::MakeText => read(&mut input, plain).map(|result| rewritten(&result, strip_marks)),
            MarkupHandling::AddMarkup => read(&mut input, swap_marks).map(|result| rewritten(&result, swap_marks)),
            MarkupHandling::RemoveTags => {
                input.value = (self.run)(&input)?;
                read(&mut input, swap_marks).map(|result| rewritten(&result, swap_marks))
            }
            MarkupHandling::Search if input.is_first_literal => {
                let sought = plain(&input.arguments[0].to_text());
                let in_markup = markup(&sought);
                let is_markup = input.value.to_text().contains(&in_markup);
                input.arguments[0] = LiquidValue::text(if is_markup { in_markup } else { sought });
                (self.run)(&input)
            }
            MarkupHandling::Preserve | MarkupHandling::Search => (self.run)(&input),
        }
    }
}

/// Converts a value other than nil to a string, and applies `rewrite`. A list becomes the concatenation of its items.
fn rewritten(value: &LiquidValue, rewrite: fn(&str) -> String) -> LiquidValue {
    if value.is_nil() { LiquidValue::Nil } else { LiquidValue::text(rewrite(&value.to_text())) }
}

pub(crate) fn too_long() -> String {
    format!("a value is longer than {VALUE_BYTES_MAX} bytes")
}

/// All filters. The renderer implements `default` and `where_exp` itself, because the first must see missing values and
/// the second evaluates a condition.
#[rustfmt::skip]
const FILTERS: &[LiquidFilter] = &[
    filter("abs", 0, 0, number::abs),
    filter("append", 1, 1, text::append),
    filter("at_least", 1, 1, number::at_least),
    filter("at_most", 1, 1, number::at_most),
    filter("base64_decode", 0, 0, encoding::base64_decode).with_markup(MarkupHandling::MakeText),
    filter("base64_encode", 0, 0, encoding::base64_encode).with_markup(MarkupHandling::MakeText),
    filter("base64_url_safe_decode", 0, 0, encoding::base64_decode).with_markup(MarkupHandling::MakeText),
    filter("base64_url_safe_encode", 0, 0, encoding::base64_url_safe_encode).with_markup(MarkupHandling::MakeText),
    filter("capitalize", 0, 0, text::capitalize),
    filter("ceil", 0, 0, number::ceil),
    filter("compact", 0, 1, list::compact),
    filter("concat", 1, 1, list::concat),
    filter("date", 1, 2, date::date),
    filter("default", 0, 1, list::identity),
    filter("divided_by", 1, 1, number::divided_by),
    filter("downcase", 0, 0, text::downcase),
    filter("escape", 0, 0, markup::escape).with_markup(MarkupHandling::MakeMarkup),
    filter("escape_once", 0, 0, markup::escape_once).with_markup(MarkupHandling::MakeMarkup),
    filter("find", 1, 2, by_field::find),
    filter("find_index", 1, 2, by_field::find_index),
    filter("first", 0, 0, list::first),
    filter("floor", 0, 0, number::floor),
    filter("has", 1, 2, by_field::has),
    filter("join", 0, 1, list::join),
    filter("json", 0, 0, encoding::json),
    filter("last", 0, 0, list::last),
    filter("local_date", 0, 2, local::date),
    filter("local_money", 1, 1, local::money),
    filter("local_number", 0, 1, local::number),
    filter("lstrip", 0, 0, text::lstrip),
    filter("map", 1, 1, by_field::map),
    filter("minus", 1, 1, number::minus),
    filter("modulo", 1, 1, number::modulo),
    filter("money", 0, 1, money::money),
    filter("newline_to_br", 0, 0, markup::newline_to_br).with_markup(MarkupHandling::AddMarkup),
    filter("plus", 1, 1, number::plus),
    filter("prepend", 1, 1, text::prepend),
    filter("raw", 0, 0, list::identity).with_markup(MarkupHandling::MakeMarkup),
    filter("reject", 1, 2, by_field::reject),
    filter("remove", 1, 1, text::replace).with_markup(MarkupHandling::Search),
    filter("remove_first", 1, 1, text::replace_first).with_markup(MarkupHandling::Search),
    filter("remove_last", 1, 1, text::replace_last).with_markup(MarkupHandling::Search),
    filter("replace", 1, 2, text::replace).with_markup(MarkupHandling::Search),
    filter("replace_first", 1, 2, text::replace_first).with_markup(MarkupHandling::Search),
    filter("replace_last", 2, 2, text::replace_last).with_markup(MarkupHandling::Search),
    filter("reverse", 0, 0, list::reverse),
    filter("round", 0, 1, number::round),
    filter("rstrip", 0, 0, text::rstrip),
    filter("size", 0, 0, list::size),
    filter("slice", 1, 2, text::slice),
    filter("sort", 0, 1, list::sort),
    filter("sort_natural", 0, 1, list::sort_natural),
    filter("split", 1, 1, text::split).with_markup(MarkupHandling::Search),
    filter("strip", 0, 0, text::strip),
    filter("strip_html", 0, 0, markup::strip_html).with_markup(MarkupHandling::RemoveTags),
    filter("strip_newlines", 0, 0, text::strip_newlines),
    filter("sum", 0, 1, by_field::sum),
    filter("times", 1, 1, number::times),
    filter("truncate", 0, 2, text::truncate),
    filter("truncatewords", 0, 2, text::truncatewords),
    filter("uniq", 0, 1, list::uniq),
    filter("upcase", 0, 0, text::upcase),
    filter("url_decode", 0, 0, encoding::url_decode).with_markup(MarkupHandling::MakeText),
    filter("url_encode", 0, 0, encoding::url_encode).with_markup(MarkupHandling::MakeText),
    filter("where", 1, 2, by_field::filter_where),
    filter("where_exp", 2, 2, list::identity),
];
