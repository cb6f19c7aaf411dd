package kafka

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// storeConfig matches the configs of a keystore, a truststore or revocation lists. The groups
// are the listener and the config's own name.
var storeConfig = regexp.MustCompile(`^(?:listener\.name\.([^.]+)\.)?(ssl\.(?:(?:keystore|truststore)\.(?:location|password|type)|key\.password|crl\.location))$`)

// reloadStores serves Kafka's way to have a broker read a renewed store: its configs are set to
// the values that they have. It returns the other operations of a, which are the controller's.
// A request that only validates reloads too, as the node would a moment later anyway.
func (h *configHandler) reloadStores(a controller.Alteration) ([]controller.ConfigOp, error) {
	if a.Kind != controller.BrokerResource || h.certs == nil {
		return a.Ops, nil
	}
	var rest []controller.ConfigOp
	var paths []string
	for _, op := range a.Ops {
		m := storeConfig.FindStringSubmatch(op.Name)
		if m == nil || op.Op != controller.Set || op.Value == nil {
			rest = append(rest, op)
			continue
		}
		listener, key := m[1], m[2]
		p := security.Props{Configs: h.catalog.Settings().Configs, Listener: listener}
		switch own := h.ownID(); {
		case a.Name != own:
			return nil, invalidReload("config %s is set for one broker, by a request to that broker; this is broker %s", op.Name, own)
		case listener == "":
			return nil, invalidReload("config %s needs a listener's prefix: listener.name.NAME.%[1]s", key)
		case !h.certs.Watches(listener):
			return nil, invalidReload("config %s: this broker has no TLS listener called %q", op.Name, listener)
		case strings.HasSuffix(key, ".type"): // the content tells
		case strings.TrimSpace(*op.Value) != strings.TrimSpace(p.Get(key)):
			return nil, invalidReload("config %s cannot get another value while the node runs; "+
				"put the new store in the place of the old file, with the same passwords, or restart the node with the new value", op.Name)
		}
		store, _, _ := strings.Cut(strings.Replace(key, "ssl.key.", "ssl.keystore.", 1)[len("ssl."):], ".")
		paths = append(paths, strings.TrimSpace(p.Get("ssl."+store+".location")))
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if err := h.certs.ReloadFile(path); err != nil {
			return nil, invalidReload("%v", err)
		}
	}
	return rest, nil
}

func invalidReload(format string, args ...any) error {
	return &controller.Refusal{Code: kerr.InvalidRequest, Why: fmt.Sprintf(format, args...)}
}
