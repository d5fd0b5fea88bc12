apiVersion: v2
name: coordinator
description: "Coordinator: locks with fencing tokens, leases, elections and configuration on a replicated log"
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
keywords: [distributed-lock, leader-election, configuration, raft, dotnet]
