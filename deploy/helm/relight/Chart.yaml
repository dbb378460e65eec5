apiVersion: v2
name: relight
description: Backups, verification and restore drills for NATS JetStream
type: application
kubeVersion: ">=1.29.0-0"
keywords: [nats, jetstream, backup]
version: 2.0.0
appVersion: 2.0.0
