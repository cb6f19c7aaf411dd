package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/config"
)

// addressesFile holds the --cluster addresses of the other nodes, so that a node finds them
// when its --routes lead nowhere any more. It is not in backups, and counts only with the
// same --routes: a copy that is started for a rehearsal must not dial the real cluster.
const addressesFile = "addresses"

type storedAddresses struct {
	Routes string           `json:"routes"` // a hash, as they may hold passwords
	Nodes  map[int32]string `json:"nodes"`
}

func routesHash(c config.Node) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(c.Cluster.Routes)), ",")))
	return hex.EncodeToString(sum[:8])
}

// readAddresses returns nil if the file is missing or damaged; the peers announce them again.
func readAddresses(c config.Node) map[int32]string {
	var stored storedAddresses
	text, err := os.ReadFile(filepath.Join(c.Dir, addressesFile))
	if err != nil || json.Unmarshal(text, &stored) != nil || stored.Routes != routesHash(c) {
		return nil
	}
	return stored.Nodes
}

func (n *Node) saveAddresses(nodes map[int32]string) {
	text, err := json.Marshal(storedAddresses{routesHash(n.opt.Config), nodes})
	if err == nil {
		err = replaceFile(filepath.Join(n.opt.Config.Dir, addressesFile), func(string) []byte { return text })
	}
	if err != nil {
		n.opt.Log.Warn("cannot store the addresses of the other nodes; the next start relies on --routes", "err", err)
	}
}

// removed reports whether node is not a member. Only current metadata can tell.
func (n *Node) removed(node int32) bool {
	b := n.Broker()
	if b == nil || !b.Controller().Leased() {
		return false
	}
	member, known := b.Controller().Image().Broker(node)
	return !known || member.State == controller.Gone
}
