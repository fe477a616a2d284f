//! What stands behind a `|`: every filter by its name, with the number of its arguments and a bound on what it makes.
//!
//! In an HTML part most filters carry markup and text along as they are. Some make markup, some read both as one, and some look for
//! a text, which an author writes alike for both.

#![expect(clippy::unnecessary_wraps, reason = "a filter that cannot fail is called like the others")]

use baton_journey::nearest::nearest;

use crate::html::{cleaned, markup, plain, swapped};
use crate::render::budget::{Budget, VALUE_BYTES};
use crate::value::Value;

mod choice;
mod date;
mod encoding;
mod list;
mod markup;
mod money;
mod number;
mod text;

/// The most bytes of a value that a filter makes or a `capture` takes, summed over its items. Beyond it, rendering fails.
pub(crate) const VALUE_BYTES_MAX: usize = 256 * 1024;

/// What a filter gives, or why it cannot.
type Made = Result<Value, String>;

#[derive(Debug)]
pub(crate) struct Filter {
    pub(crate) name: &'static str,
    /// The fewest and the most arguments.
    arguments: (usize, usize),
    run: fn(&Input<'_>) -> Made,
    hand: Hand,
}

/// What a filter works on.
#[derive(Debug, Clone)]
pub(crate) struct Input<'a> {
    pub(crate) value: Value,
    pub(crate) arguments: Vec<Value>,
    /// The first argument stands in the template, as a text in quotes.
    pub(crate) is_first_literal: bool,
    /// When the message goes out.
    pub(crate) now: Option<&'a Value>,
    /// One pass over the value and the arguments is paid for. A filter charges whatever else it does.
    pub(crate) budget: &'a Budget,
}

impl Input<'_> {
    fn argument(&self, index: usize) -> &Value {
        self.arguments.get(index).unwrap_or(&Value::Nil)
    }

    fn arguments_weight(&self) -> usize {
        self.arguments.iter().map(Value::weight).sum()
    }
}

/// What a filter does with markup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hand {
    /// Nothing of its own.
    Carry,
    /// What it gives is markup as a whole.
    MakeMarkup,
    /// What it gives is text as a whole.
    MakeText,
    /// It puts markup between what is there.
    AddMarkup,
    /// It takes tags away, whoever wrote them.
    RemoveTags,
    /// It looks for its first argument, in markup if it is there, else in text.
    Seek,
}

const fn filter(name: &'static str, fewest: usize, most: usize, run: fn(&Input<'_>) -> Made) -> Filter {
    Filter { name, arguments: (fewest, most), run, hand: Hand::Carry }
}

impl Filter {
    const fn by(self, hand: Hand) -> Self {
        Self { hand, ..self }
    }

    /// The filter of that name, or what to write instead.
    pub(crate) fn named(name: &str) -> Result<&'static Self, String> {
        if let Some(filter) = FILTERS.iter().find(|filter| filter.name == name) {
            return Ok(filter);
        }
        let names: Vec<&str> = FILTERS.iter().map(|filter| filter.name).collect();
        let advice = nearest(name, &names).map(|meant| format!(": did you mean `{meant}`?")).unwrap_or_default();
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

    pub(crate) fn run(&self, input: Input<'_>, is_html: bool) -> Made {
        let budget = input.budget;
        budget.each(1, input.value.weight() + input.arguments_weight())?;
        budget.release(&input.value);
        let value = if is_html { self.run_in_html(input)? } else { (self.run)(&input)? };
        let weight = value.weight();
        if weight > VALUE_BYTES_MAX {
            return Err(too_long());
        }
        // A template can keep the result. It is at most a few times the size of what has been paid for.
        let items = if let Value::List(items) = &value { items.len() } else { 0 };
        budget.work(weight + items * VALUE_BYTES).map(|()| value)
    }

    fn run_in_html(&self, mut input: Input<'_>) -> Made {
        let read = |input: &mut Input<'_>, rewrite: fn(&str) -> String| {
            input.value = rewritten(&input.value, rewrite);
            (self.run)(input)
        };
        let plain = |text: &str| plain(text).into_owned();
        match self.hand {
            Hand::MakeMarkup => read(&mut input, plain).map(|made| rewritten(&made, markup)),
            Hand::MakeText => read(&mut input, plain).map(|made| rewritten(&made, cleaned)),
            Hand::AddMarkup => read(&mut input, swapped).map(|made| rewritten(&made, swapped)),
            Hand::RemoveTags => {
                input.value = (self.run)(&input)?;
                read(&mut input, swapped).map(|made| rewritten(&made, swapped))
            }
            Hand::Seek if input.is_first_literal => {
                let sought = plain(&input.arguments[0].to_text());
                let in_markup = markup(&sought);
                let is_markup = input.value.to_text().contains(&in_markup);
                input.arguments[0] = Value::text(if is_markup { in_markup } else { sought });
                (self.run)(&input)
            }
            Hand::Carry | Hand::Seek => (self.run)(&input),
        }
    }
}

/// A value with its text rewritten; these filters take lists for the text of their items.
fn rewritten(value: &Value, rewrite: fn(&str) -> String) -> Value {
    if value.is_nil() { Value::Nil } else { Value::text(rewrite(&value.to_text())) }
}

pub(crate) fn too_long() -> String {
    format!("a value is longer than {VALUE_BYTES_MAX} bytes")
}

/// `default` and `where_exp` are run by whoever evaluates: one must see the missing value, the other has a condition.
#[rustfmt::skip]
const FILTERS: &[Filter] = &[
    filter("abs", 0, 0, number::abs),
    filter("append", 1, 1, text::append),
    filter("at_least", 1, 1, number::at_least),
    filter("at_most", 1, 1, number::at_most),
    filter("base64_decode", 0, 0, encoding::base64_decode).by(Hand::MakeText),
    filter("base64_encode", 0, 0, encoding::base64_encode).by(Hand::MakeText),
    filter("base64_url_safe_decode", 0, 0, encoding::base64_decode).by(Hand::MakeText),
    filter("base64_url_safe_encode", 0, 0, encoding::base64_url_safe_encode).by(Hand::MakeText),
    filter("capitalize", 0, 0, text::capitalize),
    filter("ceil", 0, 0, number::ceil),
    filter("compact", 0, 1, list::compact),
    filter("concat", 1, 1, list::concat),
    filter("date", 1, 2, date::date),
    filter("default", 0, 1, list::as_is),
    filter("divided_by", 1, 1, number::divided_by),
    filter("downcase", 0, 0, text::downcase),
    filter("escape", 0, 0, markup::escape).by(Hand::MakeMarkup),
    filter("escape_once", 0, 0, markup::escape_once).by(Hand::MakeMarkup),
    filter("find", 1, 2, choice::find),
    filter("find_index", 1, 2, choice::find_index),
    filter("first", 0, 0, list::first),
    filter("floor", 0, 0, number::floor),
    filter("has", 1, 2, choice::has),
    filter("join", 0, 1, list::join),
    filter("json", 0, 0, encoding::json),
    filter("last", 0, 0, list::last),
    filter("lstrip", 0, 0, text::lstrip),
    filter("map", 1, 1, choice::map),
    filter("minus", 1, 1, number::minus),
    filter("modulo", 1, 1, number::modulo),
    filter("money", 0, 1, money::money),
    filter("newline_to_br", 0, 0, markup::newline_to_br).by(Hand::AddMarkup),
    filter("plus", 1, 1, number::plus),
    filter("prepend", 1, 1, text::prepend),
    filter("raw", 0, 0, list::as_is).by(Hand::MakeMarkup),
    filter("reject", 1, 2, choice::reject),
    filter("remove", 1, 1, text::replace).by(Hand::Seek),
    filter("remove_first", 1, 1, text::replace_first).by(Hand::Seek),
    filter("remove_last", 1, 1, text::replace_last).by(Hand::Seek),
    filter("replace", 1, 2, text::replace).by(Hand::Seek),
    filter("replace_first", 1, 2, text::replace_first).by(Hand::Seek),
    filter("replace_last", 2, 2, text::replace_last).by(Hand::Seek),
    filter("reverse", 0, 0, list::reverse),
    filter("round", 0, 1, number::round),
    filter("rstrip", 0, 0, text::rstrip),
    filter("size", 0, 0, list::size),
    filter("slice", 1, 2, text::slice),
    filter("sort", 0, 1, list::sort),
    filter("sort_natural", 0, 1, list::sort_natural),
    filter("split", 1, 1, text::split).by(Hand::Seek),
    filter("strip", 0, 0, text::strip),
    filter("strip_html", 0, 0, markup::strip_html).by(Hand::RemoveTags),
    filter("strip_newlines", 0, 0, text::strip_newlines),
    filter("sum", 0, 1, choice::sum),
    filter("times", 1, 1, number::times),
    filter("truncate", 0, 2, text::truncate),
    filter("truncatewords", 0, 2, text::truncatewords),
    filter("uniq", 0, 1, list::uniq),
    filter("upcase", 0, 0, text::upcase),
    filter("url_decode", 0, 0, encoding::url_decode).by(Hand::MakeText),
    filter("url_encode", 0, 0, encoding::url_encode).by(Hand::MakeText),
    filter("where", 1, 2, choice::filter_where),
    filter("where_exp", 2, 2, list::as_is),
];
