//! The types of a command line, as their `clap` derives declare them.

use syn::ext::IdentExt;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};

use crate::tidy::source::RustFile;
use crate::tidy::tokens;

/// A type that derives a `clap` trait, or an enum variant with named fields, which `clap` treats like such a type.
pub struct ClapDeclaration {
    pub name: ClapTypeName,
    pub is_root: bool,
    /// Each subcommand, with the type of its arguments.
    pub subcommands: Vec<(String, ClapTypeName)>,
    pub flags: Vec<ClapFlag>,
    /// Whether it accepts a positional argument.
    pub takes_argument: bool,
    /// The types whose subcommands and flags this one includes.
    pub parts: Vec<ClapTypeName>,
}

/// A type and its module. For a type that is mentioned without a path, that is the module of the mention.
#[derive(Clone, PartialEq, Eq)]
pub struct ClapTypeName {
    pub module: String,
    pub identifier: String,
}

pub struct ClapFlag {
    /// The flag's names, including their dashes.
    pub names: Vec<String>,
    pub takes_value: bool,
    /// Whether the flag is also valid after nested subcommands.
    pub is_global: bool,
}

pub fn read(source: &RustFile) -> Vec<ClapDeclaration> {
    let mut finder = DeclarationFinder { module: module_of(source), found: Vec::new() };
    finder.visit_file(&source.syntax);
    finder.found
}

/// Returns the module name of a file.
fn module_of(source: &RustFile) -> String {
    let parts = source.path.trim_end_matches(".rs").rsplit('/');
    let mut names = parts.filter(|part| !matches!(*part, "mod" | "lib" | "main" | "src"));
    names.next().unwrap_or_default().to_owned()
}

struct DeclarationFinder {
    module: String,
    found: Vec<ClapDeclaration>,
}

impl<'ast> Visit<'ast> for DeclarationFinder {
    fn visit_item_struct(&mut self, item: &'ast syn::ItemStruct) {
        if derives(&item.attrs, &["Parser", "Args"]) {
            let declaration = self.declare(item.ident.to_string(), &item.attrs, &item.fields);
            self.found.push(declaration);
        }
        visit::visit_item_struct(self, item);
    }

    fn visit_item_enum(&mut self, item: &'ast syn::ItemEnum) {
        if derives(&item.attrs, &["Parser", "Subcommand"]) {
            let mut declaration = self.declare(item.ident.to_string(), &item.attrs, &syn::Fields::Unit);
            for variant in &item.variants {
                self.add_variant(&mut declaration, variant);
            }
            self.found.push(declaration);
        }
        visit::visit_item_enum(self, item);
    }
}

impl DeclarationFinder {
    fn declare(&self, word: String, attributes: &[syn::Attribute], fields: &syn::Fields) -> ClapDeclaration {
        let mut flags: Vec<ClapFlag> = fields.iter().filter_map(flag).collect();
        if settings(attributes).iter().any(|setting| setting.key == "version") {
            let names = vec!["--version".to_owned(), "-V".to_owned()];
            flags.push(ClapFlag { names, takes_value: false, is_global: false });
        }
        let is_part = |field: &&syn::Field| is_marked(&field.attrs, "subcommand") || is_marked(&field.attrs, "flatten");
        let is_argument = |field: &syn::Field| !is_part(&field) && field.ident.is_some() && flag(field).is_none();
        ClapDeclaration {
            takes_argument: fields.iter().any(is_argument),
            name: ClapTypeName { module: self.module.clone(), identifier: word },
            is_root: derives(attributes, &["Parser"]),
            subcommands: Vec::new(),
            flags,
            parts: fields.iter().filter(is_part).filter_map(|field| self.name_of(&field.ty)).collect(),
        }
    }

    fn add_variant(&mut self, declaration: &mut ClapDeclaration, variant: &syn::Variant) {
        let inner = match &variant.fields {
            syn::Fields::Unnamed(fields) => fields.unnamed.first().and_then(|field| self.name_of(&field.ty)),
            fields => {
                let word = format!("{}::{}", declaration.name.identifier, variant.ident);
                self.found.push(self.declare(word, &[], fields));
                self.found.last().map(|found| found.name.clone())
            }
        };
        let Some(inner) = inner else { return };
        if is_marked(&variant.attrs, "flatten") {
            declaration.parts.push(inner);
        } else {
            declaration.subcommands.extend(subcommand_names(variant).into_iter().map(|verb| (verb, inner.clone())));
        }
    }

    /// The type that a field has, without `Option` and `Box` around it.
    fn name_of(&self, kind: &syn::Type) -> Option<ClapTypeName> {
        let syn::Type::Path(path) = kind else { return None };
        let last = path.path.segments.last()?;
        if let syn::PathArguments::AngleBracketed(inner) = &last.arguments {
            return inner.args.iter().find_map(|argument| match argument {
                syn::GenericArgument::Type(inner) => self.name_of(inner),
                _ => None,
            });
        }
        let module = path.path.segments.iter().rev().nth(1).map(|segment| segment.ident.to_string());
        Some(ClapTypeName { module: module.unwrap_or_else(|| self.module.clone()), identifier: last.ident.to_string() })
    }
}

/// Returns the flag that a field declares, or `None` for a positional argument.
fn flag(field: &syn::Field) -> Option<ClapFlag> {
    let name = field.ident.as_ref()?.unraw().to_string();
    let settings = settings(&field.attrs);
    let names: Vec<String> = settings.iter().filter_map(|setting| setting.flag_name(&name)).collect();
    let is_switch = matches!(&field.ty, syn::Type::Path(path) if path.path.is_ident("bool"));
    let is_global = settings.iter().any(|setting| setting.key == "global");
    (!names.is_empty()).then_some(ClapFlag { names, takes_value: !is_switch, is_global })
}

/// Returns the subcommand name of a variant, and its aliases.
fn subcommand_names(variant: &syn::Variant) -> Vec<String> {
    let settings = settings(&variant.attrs);
    let text_of = |words: &[&str]| {
        let named = settings.iter().filter(|setting| words.contains(&setting.key.as_str()));
        named.filter_map(|setting| setting.value.clone()).collect::<Vec<_>>()
    };
    let mut verbs = text_of(&["name"]);
    if verbs.is_empty() {
        verbs.push(kebab(&variant.ident.to_string()));
    }
    verbs.extend(text_of(&["alias", "visible_alias"]));
    verbs
}

/// One key of `#[arg(…)]` or `#[command(…)]`, with its string or character value.
struct ClapSetting {
    key: String,
    value: Option<String>,
}

impl ClapSetting {
    /// Returns the flag name that this setting gives to `field`, if any.
    fn flag_name(&self, field: &str) -> Option<String> {
        let text = self.value.clone();
        match self.key.as_str() {
            "long" => Some(format!("--{}", text.unwrap_or_else(|| field.replace('_', "-")))),
            "short" => Some(format!("-{}", text.or_else(|| field.get(..1).map(str::to_owned))?)),
            "alias" | "visible_alias" => Some(format!("--{}", text?)),
            _ => None,
        }
    }
}

impl Parse for ClapSetting {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let word = syn::Ident::parse_any(input)?.to_string();
        let mut text = None;
        if input.parse::<Option<syn::Token![=]>>()?.is_some() {
            text = match input.parse::<syn::Expr>()? {
                syn::Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(text), .. }) => Some(text.value()),
                syn::Expr::Lit(syn::ExprLit { lit: syn::Lit::Char(letter), .. }) => Some(letter.value().to_string()),
                _ => None,
            };
        } else if input.peek(syn::token::Paren) {
            input.parse::<proc_macro2::Group>()?;
        }
        Ok(Self { key: word, value: text })
    }
}

/// Parses the `clap` attributes. Invalid ones are skipped, because `clap` reports them when the program is built.
fn settings(attributes: &[syn::Attribute]) -> Vec<ClapSetting> {
    let is_clap = |path: &syn::Path| ["command", "clap", "arg"].iter().any(|name| path.is_ident(name));
    let parser = Punctuated::<ClapSetting, syn::Token![,]>::parse_terminated;
    let attributes = attributes.iter().filter(|attribute| is_clap(attribute.path()));
    attributes.filter_map(|attribute| attribute.parse_args_with(parser).ok()).flatten().collect()
}

fn is_marked(attributes: &[syn::Attribute], word: &str) -> bool {
    settings(attributes).iter().any(|setting| setting.key == word)
}

fn derives(attributes: &[syn::Attribute], names: &[&str]) -> bool {
    attributes.iter().filter(|attribute| attribute.path().is_ident("derive")).any(|attribute| {
        let syn::Meta::List(list) = &attribute.meta else { return false };
        tokens::flatten(list.tokens.clone()).iter().any(|token| names.contains(&token.text.as_str()))
    })
}

fn kebab(name: &str) -> String {
    let mut kebab = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !kebab.is_empty() {
            kebab.push('-');
        }
        kebab.extend(letter.to_lowercase());
    }
    kebab
}
