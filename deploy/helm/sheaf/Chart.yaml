apiVersion: v2
name: sheaf
description: Volunteers and coordinators for Sheaf, an open utility for donated computing
type: application
# A release replaces both versions with its own.
version: "0.0.0"
appVersion: "0.0.0"
kubeVersion: ">=1.28.0-0" # for the pod-index label
