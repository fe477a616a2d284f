//! The layout of a send's kind. A pending send stores it in two halves, around its visit.

use baton_model::ids::DefinitionsVersion;
use baton_model::send::SendAttributes;
use baton_model::text_id::{JourneyId, StepId};

use crate::records::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct};

impl Layout for SendAttributes {
    fn put(&self, out: &mut Vec<u8>) {
        put_step(self, out);
        put_message(self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        take_message(Layout::take(input)?, input)
    }
}

/// The first fields of a send's kind.
pub(super) struct SendStep {
    journey: JourneyId,
    version: DefinitionsVersion,
    step: StepId,
}

layout_struct!(SendStep { journey, version, step });

/// The last fields of a send's kind. Without a correction, this is the layout of an optional role.
enum RoleAndCorrection {
    Neither,
    Role(String),
    Corrected(Option<String>, DefinitionsVersion),
}

layout_enum!(RoleAndCorrection { 0 => Neither, 1 => Role(role), 2 => Corrected(role, version) });

pub(super) fn put_step(kind: &SendAttributes, out: &mut Vec<u8>) {
    kind.journey.put(out);
    kind.version.put(out);
    kind.step.put(out);
}

pub(super) fn put_message(kind: &SendAttributes, out: &mut Vec<u8>) {
    kind.channel.put(out);
    kind.template.put(out);
    kind.category.put(out);
    kind.priority.put(out);
    kind.topic.put(out);
    kind.purpose.put(out);
    match kind.corrected_in {
        None => kind.role.put(out),
        Some(version) => RoleAndCorrection::Corrected(kind.role.clone(), version).put(out),
    }
}

pub(super) fn take_message(first: SendStep, input: &mut ByteReader<'_>) -> Result<SendAttributes, MalformedDataError> {
    let SendStep { journey, version, step } = first;
    let (channel, template) = Layout::take(input)?;
    let (category, priority) = Layout::take(input)?;
    let (topic, purpose) = Layout::take(input)?;
    let (role, corrected_in) = match Layout::take(input)? {
        RoleAndCorrection::Neither => (None, None),
        RoleAndCorrection::Role(role) => (Some(role), None),
        RoleAndCorrection::Corrected(role, version) => (role, Some(version)),
    };
    Ok(SendAttributes {
        journey,
        version,
        corrected_in,
        step,
        channel,
        template,
        category,
        priority,
        topic,
        purpose,
        role,
    })
}

#[cfg(test)]
impl crate::records::tests::generator::Generate for SendAttributes {
    fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
        use crate::records::tests::generator::Generate;
        Self {
            journey: Generate::generate(choices),
            version: Generate::generate(choices),
            corrected_in: Generate::generate(choices),
            step: Generate::generate(choices),
            channel: Generate::generate(choices),
            template: Generate::generate(choices),
            category: Generate::generate(choices),
            priority: Generate::generate(choices),
            topic: Generate::generate(choices),
            purpose: Generate::generate(choices),
            role: Generate::generate(choices),
        }
    }
}
