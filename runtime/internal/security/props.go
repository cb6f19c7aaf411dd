package security

import (
	"cmp"
	"strings"
)

// Props are the broker configs as one listener sees them: listener.name.NAME.KEY
// overrides KEY.
type Props struct {
	Configs  map[string]string // by Kafka's names
	Listener string            // "" sees no overrides
}

// ListenerName is what Kafka's configs call a listener, which may have no name of its own.
func ListenerName(name string) string { return cmp.Or(name, string(Plaintext)) }

// Lookup returns the value of key and the full name under which it was set, for errors.
// If it is not set, name is key.
func (p Props) Lookup(key string) (value, name string, ok bool) {
	return p.first(p.Prefixed(key), key)
}

// Get returns the value of key, or "".
func (p Props) Get(key string) string {
	value, _, _ := p.Lookup(key)
	return value
}

// LookupMechanism is Lookup for a key that a SASL mechanism can override, as in
// listener.name.external.plain.sasl.jaas.config.
func (p Props) LookupMechanism(mechanism, key string) (value, name string, ok bool) {
	return p.first(p.Prefixed(strings.ToLower(mechanism)+"."+key), p.Prefixed(key), key)
}

// AsksForCertificates reports whether ssl.client.auth is set to anything but none.
func (p Props) AsksForCertificates() bool {
	auth := strings.ToLower(strings.TrimSpace(p.Get("ssl.client.auth")))
	return auth != "" && auth != "none"
}

// Prefixed returns the name under which the listener overrides key.
func (p Props) Prefixed(key string) string {
	return "listener.name." + strings.ToLower(p.Listener) + "." + key
}

func (p Props) first(names ...string) (value, name string, ok bool) {
	for _, name = range names {
		if value, ok = p.Configs[name]; ok {
			break
		}
	}
	return value, name, ok
}
