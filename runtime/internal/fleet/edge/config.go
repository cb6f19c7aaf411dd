// Package edge makes an agent a host of a cluster's fleet. It reports to the cluster, runs the
// topologies that it is given, and carries their records to topics. It needs the cluster only
// for what is new.
package edge

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

// Config is what the host's owner has decided.
type Config struct {
	// Addresses are the --fleet ports of one or more nodes.
	Addresses []string
	// TokenFile is read before each connection. It is not needed once the host has joined.
	TokenFile string
	Name      string
	Labels    map[string]string
	// Local says that the agent runs its own files, and takes no deployments.
	Local bool
	// AllowRead and AllowWrite are the files and directories that deployed topologies may name.
	AllowRead, AllowWrite []string
	// Proxy is the URL of an HTTP proxy for all connections to the cluster, or NoProxy. If it is
	// empty, the proxy of HTTPS_PROXY and NO_PROXY is used where a direct connection fails.
	Proxy string
	// Compress has the host compress what it sends to the cluster.
	Compress bool
	// UplinkRate caps what the host sends to the cluster, in bytes a second. 0 is no cap.
	UplinkRate int64
}

// The bounds of Config.UplinkRate. Below the first, reports would take most of it.
const minUplinkRate, maxUplinkRate = 1000, 1 << 40

// Check finds the mistakes that need no cluster.
func (c *Config) Check() error {
	if len(c.Addresses) == 0 {
		return errors.New("--join: no address")
	}
	for _, address := range c.Addresses {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" || strings.ContainsAny(address, "/@ ") {
			return fmt.Errorf("--join %q: want HOST:PORT of a node's --fleet port, or several with commas", topologies.Redact(address))
		}
	}
	if c.Proxy != "" && c.Proxy != NoProxy {
		if _, err := parseProxy(c.Proxy); err != nil {
			return fmt.Errorf("--proxy or SLUICE_PROXY: %w", err)
		}
	}
	if c.UplinkRate != 0 && (c.UplinkRate < minUplinkRate || c.UplinkRate > maxUplinkRate) {
		return errors.New("--uplink-rate: want from 8kbit to 1TiB a second, or 0 for no cap")
	}
	for _, path := range slices.Concat(c.AllowRead, c.AllowWrite) {
		if !filepath.IsAbs(path) {
			return fmt.Errorf("--allow-read and --allow-write take absolute paths, not %q", path)
		}
	}
	return cmp.Or(fleet.CheckHostName(c.Name), topologies.CheckLabels(c.Labels))
}

func (c *Config) token() (t fleet.Token, err error) {
	if c.TokenFile == "" {
		return t, fleet.Refuse("this host has not joined yet, so it needs --token-file; see sluice fleet token create")
	}
	text, err := textfile.ReadRegular(c.TokenFile, 4<<10)
	if err == nil { // sluice fleet token create >FILE 2>&1 writes notes before the token
		trimmed := strings.TrimSpace(string(text))
		t, err = fleet.ParseToken(trimmed[strings.LastIndexByte(trimmed, '\n')+1:])
	}
	if _, pasted := fleet.ParseToken(c.TokenFile); pasted == nil {
		return t, fleet.Refuse("--token-file takes the path of a file, not the token itself")
	} else if errors.Is(err, os.ErrNotExist) { // provisioning may write it after the agent has started
		return t, fmt.Errorf("waiting for --token-file %s, which does not exist", c.TokenFile)
	} else if err != nil {
		return t, fleet.Refuse("--token-file %s: %v", c.TokenFile, err)
	}
	return t, nil
}

// Store is the part of the agent's store that keeps the host's identity and topologies.
type Store interface {
	Get(key []byte) (value []byte, found bool, err error)
	Do(*persistence.Write) error
}

func restore(s Store, name string, v any) error {
	text, found, err := s.Get(persistence.NodeKey(name))
	if err == nil && found {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return fmt.Errorf("read %s from the store: %w", name, err)
	}
	return nil
}

func save(s Store, name string, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		err = s.Do(&persistence.Write{Sets: []persistence.KV{{Key: persistence.NodeKey(name), Value: text}}})
	}
	if err != nil {
		return fmt.Errorf("write %s to the store: %w", name, err)
	}
	return nil
}
