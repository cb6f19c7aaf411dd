// Package laggroup tells the offsets that only show a topic channel's lag from those of clients.
package laggroup

// Metadata is that of each such offset. The group's name does not tell: a channel may have any
// group, and a client any name.
const Metadata = "sluice topic channel"
