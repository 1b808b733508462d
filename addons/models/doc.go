// Package models gives a job the pretrained models that it names. It fetches the files that tasks need from the Hugging
// Face Hub into the user's own Hugging Face cache, and lays them out as a cache of the same kind among the job's inputs. A
// script that loads a model by name then works offline, unchanged. For a file of requests, it finds the GGUF
// files that llama.wasm is to load, or converts the repository's weights in an environment.
//
// # What it needs from the core
//
// A way to run a job on this machine, and software.Models, which the scripts add-on hands to the publisher's planner. The files are ordinary inputs, so
// the job pins their digests, and volunteers cache them.
//
// # How it is tested
//
// The tests here use a hub on loopback, and models.txt in cmd/sheaf uses a prepared cache. The long check
// environments:models runs the libraries' quick starts with real models, and llama:names converts two.
package models
