//! Answers requests for the items of a recommender.

use baton_delivery::items::{RecommendationBasis, RecommendedItem};
use baton_journey::recommender::{COUNT_DEFAULT, COUNT_MAX};
use baton_learning::recommender::LATEST_MAX;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::errors::{DefinitionsError, QueryError};
use baton_ports::items::ItemsError;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::fields;
use baton_wire::pb::v1 as pb;

use super::ModelService;

impl ModelService {
    pub(super) async fn recommend_here(
        &self,
        request: pb::RecommendRequest,
        customer: Option<CustomerId>,
    ) -> Result<pb::RecommendResponse, RpcError> {
        let (id, recommender) = self.models.recommender(&request.id)?;
        let library = self.store().newest();
        let count = Some(request.count as usize).filter(|count| *count > 0).unwrap_or(COUNT_DEFAULT);
        if count > COUNT_MAX {
            return Err(invalid_field("count", format!("is too large: expected at most {COUNT_MAX}")).into());
        }
        if request.item_ids.len() > LATEST_MAX {
            return Err(invalid_field("item_ids", format!("are too many: expected at most {LATEST_MAX}")).into());
        }
        let basis = match customer {
            None => RecommendationBasis::Items(request.item_ids),
            Some(customer) => match self.publisher.customers.customer(&customer).await {
                Ok(known) => {
                    RecommendationBasis::Customer(recommender.basket(known.history(), self.publisher.clock.now()).items)
                }
                Err(QueryError::NotFound { .. }) => RecommendationBasis::Customer(Vec::new()),
                Err(error) => return Err(error.into()),
            },
        };
        let failed = |error: ItemsError| DefinitionsError::Unavailable { reason: error.to_string() };
        let (fit, picks) =
            self.publisher.items.recommend(library.current(), &id, &basis, count).await.map_err(failed)?;
        let item = |(id, all): (String, Fields)| pb::Item {
            id,
            fields: Some(fields::to_pb(&all)),
            fields_json: fields::exact_text(&all),
        };
        let pick = |RecommendedItem { id, fields, reason, because }| pb::Recommendation {
            item: Some(item((id, fields))),
            reason: reason.to_owned(),
            because: because.map(item),
        };
        Ok(pb::RecommendResponse { fit, recommendations: picks.into_iter().map(pick).collect() })
    }
}
