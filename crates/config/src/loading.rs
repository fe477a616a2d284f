//! Loads the configuration from its layers, and lists the effective values with their origins.

use std::path::Path;

use serde_json::Value;

use super::check::{check, provider_keys};
use super::error::NodeConfigError;
use super::raw_value::{RawData, RawValue, ValueOrigin};
use super::reader::read;
use super::{Config, environment, file, secret_files, warnings};

/// A configuration with the origin of each value.
#[derive(Debug, Clone)]
pub struct LoadedConfig {
    /// The effective values.
    pub config: Config,
    raw: RawValue,
}

/// One effective value.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ConfigRow {
    /// `section.key`.
    pub key: String,
    /// As JSON; secrets are masked.
    pub value: String,
    /// Where it came from.
    pub source: String,
}

impl LoadedConfig {
    /// Applies the file, the environment and `flags` over the defaults, in that order, and checks the result.
    pub fn load(path: Option<&Path>, flags: &[(&str, Value)]) -> Result<Self, NodeConfigError> {
        let raw = path.map_or_else(|| Ok(RawValue::empty()), file::read)?;
        Self::from_layers(raw, environment(|_| true), flags)
    }

    /// Like [`Self::load`], but without a file and starting from `defaults`, which must contain no secrets. Reads only
    /// the environment variables whose keys the filter accepts.
    pub fn with_defaults(
        defaults: &Config,
        accepts_key: impl Fn(&str) -> bool,
        flags: &[(&str, Value)],
    ) -> Result<Self, NodeConfigError> {
        let defaults = serde_json::to_value(defaults).unwrap_or_default();
        Self::from_layers(RawValue::from_json(&defaults, &ValueOrigin::Default), environment(accepts_key), flags)
    }

    pub(super) fn from_layers(
        mut raw: RawValue,
        environment: RawValue,
        flags: &[(&str, Value)],
    ) -> Result<Self, NodeConfigError> {
        raw.merge(environment);
        for (key, value) in flags {
            raw.merge(RawValue::from_json(value, &ValueOrigin::Flag).nested_under(key));
        }
        secret_files::read(&mut raw, secret_files::credentials_directory().as_deref())?;
        let mut config: Config = read(&raw)?;
        config.cluster.complete_from_token().map_err(|error| error.with_origin_from(&raw))?;
        provider_keys(&config, &raw).and_then(|()| check(&config)).map_err(|error| error.with_origin_from(&raw))?;
        config.node.advertise_names(|key| match &raw.find(&format!("node.{key}"))?.data {
            RawData::Text(address) => Some(address.clone()),
            RawData::List(_) | RawData::Table(_) => None,
        });
        Ok(Self { config, raw })
    }

    /// Returns one line, without secrets, for each setting that has no effect or probably not the intended one.
    /// Warnings do not prevent a start.
    pub fn warnings(&self) -> Vec<String> {
        warnings::collect(&self.config, &self.raw).iter().map(ToString::to_string).collect()
    }

    /// Logs the warnings.
    pub fn log_warnings(&self) {
        for warning in self.warnings() {
            tracing::warn!("{warning}");
        }
    }

    /// The effective values, each with its source, in order of their keys.
    pub fn rows(&self) -> Vec<ConfigRow> {
        let mut rows = Vec::new();
        let values = serde_json::to_value(&self.config).unwrap_or_default();
        self.collect("", &values, &mut rows);
        rows
    }

    fn collect(&self, key: &str, value: &Value, rows: &mut Vec<ConfigRow>) {
        if let Value::Object(fields) = value {
            for (name, field) in fields {
                let key = if key.is_empty() { name.clone() } else { format!("{key}.{name}") };
                self.collect(&key, field, rows);
            }
            return;
        }
        rows.push(ConfigRow {
            key: key.to_owned(),
            value: without_credentials(value.to_string()),
            source: self.source(key),
        });
    }

    /// Where the value of `key` came from.
    fn source(&self, key: &str) -> String {
        match self.raw.find(key).map(|raw| &raw.origin) {
            Some(ValueOrigin::File { path, .. } | ValueOrigin::SecretFile { path }) => path.display().to_string(),
            Some(ValueOrigin::Environment { .. }) => "environment".to_owned(),
            Some(ValueOrigin::Flag) => "flag".to_owned(),
            Some(ValueOrigin::Default) | None => "default".to_owned(),
        }
    }
}

fn environment(accepts_key: impl Fn(&str) -> bool) -> RawValue {
    environment::read(std::env::vars_os(), accepts_key)
}

/// Hides the user and password that a URL may contain.
fn without_credentials(value: String) -> String {
    let host = value.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    match host.and_then(|host| host.rsplit_once('@')) {
        Some((login, _)) => value.replacen(&format!("//{login}@"), "//(hidden)@", 1),
        None => value,
    }
}

#[cfg(test)]
mod tests;
