apiVersion: v2
name: baton
description: A secured cluster of Baton, the customer journey engine
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.27.0-0"
