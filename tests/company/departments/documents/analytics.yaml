{kind: Measure, id: time-to-order, event: Order Completed, since: Cart Abandoned}
---
{kind: Score, id: lapsing, predicts: {not: Order Completed, within: 14d}, signals: [{history: Order Completed}]}
---
kind: Recommender
id: also-bought
catalog: teas
from: [{event: Order Completed, items: event.properties.tea, within: 90d}]
fallback: [sencha]
