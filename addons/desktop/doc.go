// Package desktop implements "sheaf client": the commands that run a volunteer's client, and that inspect and control
// it from another process. Start reading at package steer, which runs an agent for each cluster. Package control is the
// model of what that client is doing, with the words for it; the commands here, package page and package tray only lay
// it out. Packages settings and rules read and store the owner's choices, machine reads the sensors, and service,
// supervise and update keep the client running and up to date.
//
// # What it needs from the core
//
// It needs client.Agent, which it steers with plan.Rules and informs through the callbacks in client.Config, and the
// sandbox. It reads a stopped client's state with client/journal, and a referee uses publisher/referee.
// Package sharing divides the machine between the agents, through client.Part, and package cgroup limits their tasks,
// through sandbox.Group.
//
// # How it is tested
//
// The tests of steer run clients against clusters from lab/coordinatortest. Scripts in cmd/sheaf, such as steer.txt,
// start.txt and power.txt, drive the real program, where [Lab] supplies simulated machines. CI also opens the page in
// browsers, and runs the Windows code under Wine.
package desktop
