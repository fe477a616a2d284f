//! Applies `<mj-style inline="inline">` and `<mj-html-attributes>` to the finished HTML. `simplecss` parses and matches
//! the selectors. Only the opening tags that they select are rewritten, so all other bytes stay as they are.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;

use html5gum::Token;
use simplecss::{AttributeOperator, Element, PseudoClass, Selector};

use crate::compiled_part::BODY_BYTES_MAX;
use crate::html::finish as escaped;
use crate::layout::has_placeholder;
use crate::render::RenderPartError;
use crate::tracking::outer_tokens;

/// The most steps that selectors take from one element to another, for one email. With more, rendering fails.
const STEPS_MAX: usize = 5_000_000;

const VOID_ELEMENTS: [&str; 9] = ["area", "base", "br", "col", "hr", "img", "input", "link", "meta"];

/// The value that a selector gives an attribute. A `style` adds to that of the element.
#[derive(Debug)]
pub(super) struct SelectorRule {
    pub(super) selector: String,
    pub(super) attribute: String,
    pub(super) value: String,
}

/// Splits a style sheet into the rules that can be inlined, and the rest, which belongs into the head: at-rules, states
/// such as `:hover`, and selectors beyond CSS 2.1.
pub(super) fn split_style_sheet(css: &str) -> (Vec<SelectorRule>, String) {
    let mut comments = css.split("/*");
    let first = comments.next().unwrap_or_default();
    let css: String = [first].into_iter().chain(comments.filter_map(|it| Some(it.split_once("*/")?.1))).collect();
    let mut rules = Vec::new();
    let mut rest = String::new();
    let mut depth = 0_usize;
    let ends_statement = |sign: char| {
        depth = (depth + usize::from(sign == '{')).saturating_sub(usize::from(sign == '}'));
        depth == 0 && matches!(sign, '}' | ';')
    };
    for statement in css.split_inclusive(ends_statement) {
        let rule = statement.trim().strip_suffix('}').and_then(|rule| rule.split_once('{'));
        let Some((selectors, declarations)) = rule.filter(|(selectors, _)| !selectors.contains(['@', '('])) else {
            rest.push_str(statement);
            continue;
        };
        let value = declarations.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        for selector in selectors.split(',').map(str::trim) {
            let has_state = selector.replace(":first-child", "").replace(":link", "").contains(':');
            if has_state || Selector::parse(selector).is_none() {
                rest.extend([selector, "{", &value, "}"]);
            } else {
                let value = value.trim_end_matches(';').to_owned();
                rules.push(SelectorRule { selector: selector.to_owned(), attribute: "style".to_owned(), value });
            }
        }
    }
    (rules, rest)
}

/// Whether Baton can match this selector.
pub(super) fn is_supported(selector: &str) -> bool {
    selector.split(',').all(|selector| Selector::parse(selector.trim()).is_some())
}

/// Sets the attributes. As in CSS, a more specific rule wins, and the element's own style wins over all.
pub(super) fn apply(html: String, rules: &[SelectorRule]) -> Result<String, RenderPartError> {
    if rules.is_empty() {
        return Ok(html);
    }
    let parsed = |rule| rule_selectors(rule).map(move |selector| (selector, rule));
    let mut rules: Vec<_> = rules.iter().flat_map(parsed).collect();
    rules.sort_by_key(|(selector, _)| selector.specificity());
    let tree = Tree::new(&html);
    let mut result = String::new();
    let mut done = 0;
    for (index, node) in tree.nodes.iter().enumerate() {
        let mut matching = rules.iter().filter(|(it, _)| it.matches(&NodeRef { tree: &tree, index })).peekable();
        if matching.peek().is_none() {
            continue;
        }
        let mut attributes = node.attributes.clone();
        let own_style = attributes.remove("style");
        let mut styles = Vec::new();
        for (_, SelectorRule { attribute, value, .. }) in matching {
            if attribute == "style" {
                styles.push(value.as_str());
            } else {
                attributes.insert(attribute.clone(), value.clone());
            }
        }
        styles.extend(own_style.as_deref());
        attributes.extend((!styles.is_empty()).then(|| ("style".to_owned(), styles.join(";"))));
        result.extend([&html[done..node.bytes.start], "<", &node.name]);
        for (name, value) in attributes {
            result.extend([" ", &name, "=\"", &escaped(&value), "\""]);
        }
        result.push_str(if html[node.bytes.clone()].ends_with("/>") { " />" } else { ">" });
        done = node.bytes.end;
        if result.len() > BODY_BYTES_MAX {
            return Err(RenderPartError::TooLong);
        }
    }
    if tree.steps.get() >= STEPS_MAX {
        return Err(RenderPartError::Other(
            "the inline styles are too complex: use fewer, shorter selectors".to_owned(),
        ));
    }
    if tree.depends_on_value.get() || rules.iter().any(|(_, rule)| has_placeholder(&rule.selector)) {
        return Err(RenderPartError::Other("the styles depend on a value, so they cannot be shared".to_owned()));
    }
    Ok(result + &html[done..])
}

fn rule_selectors(rule: &SelectorRule) -> impl Iterator<Item = Selector<'_>> {
    rule.selector.split(',').filter_map(|selector| Selector::parse(selector.trim()))
}

/// The elements of an email, in the order of their opening tags.
#[derive(Default)]
struct Tree {
    nodes: Vec<Node>,
    steps: Cell<usize>,
    /// A selector has looked at an attribute that differs between the recipients of a shared layout.
    depends_on_value: Cell<bool>,
}

struct Node {
    name: String,
    attributes: BTreeMap<String, String>,
    /// Where its opening tag is.
    bytes: Range<usize>,
    parent: Option<usize>,
    previous: Option<usize>,
}

impl Tree {
    fn new(html: &str) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut tree = Self::default();
        let mut open = Vec::new();
        let mut previous = None;
        for token in outer_tokens(html) {
            match token {
                Token::StartTag(tag) => {
                    let name = text(&tag.name);
                    let index = tree.nodes.len();
                    let is_void = tag.self_closing || VOID_ELEMENTS.contains(&name.as_str());
                    let attributes = tag.attributes.iter().map(|(name, value)| (text(name), text(value))).collect();
                    let bytes = tag.span.start..tag.span.end;
                    tree.nodes.push(Node { name, attributes, bytes, parent: open.last().copied(), previous });
                    previous = is_void.then_some(index);
                    open.extend((!is_void).then_some(index));
                }
                Token::EndTag(tag) => {
                    if let Some(depth) = open.iter().rposition(|it| tree.nodes[*it].name.as_bytes() == &tag.name[..]) {
                        previous = open.drain(depth..).next();
                    }
                }
                _ => {}
            }
        }
        tree
    }
}

#[derive(Clone, Copy)]
struct NodeRef<'t> {
    tree: &'t Tree,
    index: usize,
}

impl NodeRef<'_> {
    fn node(&self) -> &Node {
        &self.tree.nodes[self.index]
    }

    fn step_to(&self, index: Option<usize>) -> Option<Self> {
        self.tree.steps.update(|steps| steps + 1);
        index.filter(|_| self.tree.steps.get() < STEPS_MAX).map(|index| Self { index, ..*self })
    }
}

impl Element for NodeRef<'_> {
    fn parent_element(&self) -> Option<Self> {
        self.step_to(self.node().parent)
    }

    fn prev_sibling_element(&self) -> Option<Self> {
        self.step_to(self.node().previous)
    }

    fn has_local_name(&self, name: &str) -> bool {
        self.node().name.eq_ignore_ascii_case(name)
    }

    fn attribute_matches(&self, name: &str, operator: AttributeOperator<'_>) -> bool {
        self.node().attributes.get(name).is_some_and(|value| {
            self.tree.depends_on_value.update(|depends| depends || has_placeholder(value));
            operator.matches(value)
        })
    }

    fn pseudo_class_matches(&self, class: PseudoClass<'_>) -> bool {
        match class {
            PseudoClass::FirstChild => self.node().previous.is_none(),
            PseudoClass::Link => self.node().attributes.contains_key("href"),
            _ => false,
        }
    }
}
