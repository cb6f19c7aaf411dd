package sharedport

import (
	"crypto/tls"
	"slices"
)

// extensionSCT is in every ClientHello of Go, and by default in none of Java or OpenSSL.
const extensionSCT = 18

// isUnnamedNode recognizes a node of 65756b96. Like Kafka's clients it names no protocol, but it is written in Go.
func isUnnamedNode(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 0 && slices.Contains(hello.Extensions, extensionSCT)
}
