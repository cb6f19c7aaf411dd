package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

const protocolMapKey = "listener.security.protocol.map"

// Listener is one of the addresses at which a node serves Kafka's clients. A
// client is told the addresses of all nodes on the listener that it came by.
type Listener struct {
	Name      string // "" where there is one without a name; configs then call it PLAINTEXT
	Listen    string // HOST:PORT
	Advertise string // HOST:PORT that clients are told; "" is Listen
	// Protocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL: what
	// listener.security.protocol.map says, else Name if that is a protocol, else PLAINTEXT.
	Protocol security.Protocol
}

// Listeners are the addresses in Listen with those in Advertise. Several have names,
// as in inside=0.0.0.0:9092,outside=0.0.0.0:19092 or SSL://:9093,SASL_SSL://:9094.
func (k Kafka) Listeners() ([]Listener, error) {
	listen, err := named(k.Listen)
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	told, err := named(k.Advertise)
	if err != nil {
		return nil, fmt.Errorf("kafka-advertise: %w", err)
	}
	for i := range listen {
		if listen[i].Protocol, err = protocolOf(listen[i].Name, k.Configs[protocolMapKey]); err != nil {
			return nil, fmt.Errorf("kafka: %w", err)
		}
	}
	for _, t := range told {
		at := slices.IndexFunc(listen, func(l Listener) bool { return strings.EqualFold(l.Name, t.Name) })
		switch {
		case at >= 0:
			listen[at].Advertise = t.Listen
		case t.Name != "":
			return nil, fmt.Errorf("kafka-advertise: there is no listener %q in kafka", t.Name)
		case len(listen) > 0:
			return nil, fmt.Errorf("kafka-advertise: the listeners in kafka have names, and %s has none", t.Listen)
		}
	}
	return listen, nil
}

// protocolOf finds a listener's protocol. Once the map secures any listener, a name
// that it lacks is taken for a mistake rather than for PLAINTEXT.
func protocolOf(listener, protocolMap string) (security.Protocol, error) {
	if err := configs.Broker.Check(protocolMapKey, protocolMap); err != nil {
		return "", err
	}
	name, secured := strings.ToUpper(security.ListenerName(listener)), false
	for _, member := range configs.Members(strings.ToUpper(protocolMap)) {
		key, value, _ := strings.Cut(member, ":")
		protocol := security.Protocol(strings.TrimSpace(value))
		if strings.TrimSpace(key) == name {
			return protocol, nil
		}
		secured = secured || protocol.TLS() || protocol.SASL()
	}
	if p := security.Protocol(name); p.TLS() || p.SASL() || name == "PLAINTEXT" {
		return p, nil
	}
	if p := security.Protocol(strings.ReplaceAll(name, "-", "_")); p.SASL() {
		return "", fmt.Errorf("listener %q would not use SASL: the protocol is spelled %s", listener, p)
	}
	if secured {
		return "", fmt.Errorf("listener %q has no protocol: add it to %s", listener, protocolMapKey)
	}
	return "PLAINTEXT", nil
}

// named reads HOST:PORT, or several with NAME= or NAME:// before them.
func named(text string) ([]Listener, error) {
	if text == "" {
		return nil, nil
	}
	var all []Listener
	for one := range strings.SplitSeq(text, ",") {
		name, addr, ok := strings.Cut(strings.Replace(strings.TrimSpace(one), "://", "=", 1), "=")
		if !ok {
			name, addr = "", name
		}
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.Contains(addr, "=") {
			return nil, fmt.Errorf("%q is not HOST:PORT", addr)
		}
		if slices.ContainsFunc(all, func(l Listener) bool { return strings.EqualFold(l.Name, name) || l.Name == "" || name == "" }) {
			return nil, fmt.Errorf("%q: several listeners need distinct names: inside=HOST:PORT,outside=HOST:PORT", text)
		}
		all = append(all, Listener{Name: name, Listen: addr})
	}
	return all, nil
}

// CheckBind refuses an address that others than this machine can reach, unless
// insecure says that this is wanted. It is for listeners without authentication.
func CheckBind(what, addr string, insecure bool) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%s: %q is not HOST:PORT: %w", what, addr, err)
	}
	if insecure || isLoopback(host) {
		return nil
	}
	return fmt.Errorf("%s: %s can be reached from other machines and has no authentication; "+
		"bind 127.0.0.1, put an authenticating proxy in front, or pass --insecure-public", what, addr)
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}
