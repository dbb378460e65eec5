apiVersion: v2
name: relight
description: Keeps NATS JetStream backed up, verified and drilled
type: application
version: 0.2.0
appVersion: 0.1.0
