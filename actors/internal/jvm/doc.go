// Package jvm runs Flume plugins in child JVMs, one JVM per component.
//
// A [Process] is one JVM running the host, whose Java source is in host/src. Go creates an
// [Object] in it and calls that; an object is an Adapter of the host, which drives the plugin.
// A [Plugin] keeps one object alive: it restarts the JVM with backoff and reports failures.
//
// To support another kind of plugin, add a class that implements Adapter to host/src/sluice/host,
// run go generate, and pass the class's simple name to [Supervise] or [Process.New].
//
// Frames travel over two inherited pipes, so no other user can connect and nothing that the JVM
// prints can disturb them. wire.go describes them.
package jvm
