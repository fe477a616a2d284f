segments:
  - id: 7f2d0d4e-6c1e-4b43-8a5e-000000000001
    name: New customers
    definition:
      entryNode: {type: And, id: "1", children: ["2", "3", "4"]}
      nodes:
        - {type: Trait, id: "2", path: plan, operator: {type: NotEquals, value: enterprise}}
        - {type: Performed, id: "3", event: Signed Up, times: 1, timesOperator: ">=", withinSeconds: 604800,
           properties: [{path: source, operator: {type: Equals, value: "1"}}]}
        - {type: Or, id: "4", children: ["5", "6"]}
        - {type: Trait, id: "5", path: seats, operator: {type: GreaterThanOrEqual, value: 3}}
        - {type: Trait, id: "6", path: '$["trial end"]', operator: {type: NotExists}}
  - id: 7f2d0d4e-6c1e-4b43-8a5e-000000000002
    name: Active
    definition:
      entryNode: {type: LastPerformed, id: "1", event: Plan Changed, hasProperties: [{path: to, operator: {type: Equals, value: pro}}]}
      nodes: []
  - id: 7f2d0d4e-6c1e-4b43-8a5e-000000000003
    name: Wants news
    definition:
      entryNode: {type: SubscriptionGroup, id: "1", subscriptionGroupId: product-news, subscriptionGroupType: OptIn}
      nodes: []
