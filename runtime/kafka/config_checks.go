package kafka

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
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

// logNoEffect warns if name, which was just set for r, has no effect. Kafka's protocol
// has no place for a warning in a successful response.
func logNoEffect(log *slog.Logger, r controller.Resource, name string) {
	if warning := controller.TableOf(r.Kind).Warning(name); warning != "" {
		log.Warn(warning, "resource", r.Kind, "name", r.Name)
	}
}

// checkGroupBounds holds the new configs of a group to those that this node was started
// with, which the controller does not know.
func (h *configHandler) checkGroupBounds(a controller.Alteration) error {
	if a.Kind != controller.GroupResource {
		return nil
	}
	given, next := h.catalog.Settings().Configs, map[string]string{}
	if !a.Full {
		maps.Copy(next, h.image().Configs(a.Resource))
	}
	var err error
	for _, op := range a.Ops {
		switch {
		case op.Op == controller.Delete:
			delete(next, op.Name)
		case op.Op == controller.Set && op.Value != nil:
			next[op.Name] = *op.Value
			err = cmp.Or(err, configs.CheckGroupBounds(op.Name, *op.Value, given))
		}
	}
	if err = cmp.Or(err, configs.CheckGroupTiming(next, given)); err != nil {
		return &controller.Refusal{Code: kerr.InvalidConfig, Why: err.Error()}
	}
	return nil
}

// checkCordon validates a change of cordoned.log.dirs. The controller cannot: it knows no directories.
func (h *configHandler) checkCordon(a controller.Alteration) error {
	for _, op := range a.Ops {
		adds := op.Value != nil && (op.Op == controller.Set || op.Op == controller.Add)
		if a.Kind != controller.BrokerResource || a.Name == "" || op.Name != logdirs.CordonConfig || !adds {
			continue
		}
		entries := configs.Members(*op.Value)
		if op.Op == controller.Add {
			entries = append(entries, configs.Members(h.image().Configs(a.Resource)[op.Name])...)
		}
		slices.Sort(entries)
		if err := h.checkCordonEntries(a.Name, slices.Compact(entries)); err != nil {
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: err.Error()}
		}
	}
	return nil
}

func (h *configHandler) checkCordonEntries(brokerID string, entries []string) error {
	hasPaths := slices.ContainsFunc(entries, func(entry string) bool { return entry != logdirs.All })
	if hasPaths && brokerID != h.ownID() {
		return fmt.Errorf("only broker %s can check its %s; send the request there", brokerID, logdirs.CordonConfig)
	}
	return logdirs.CheckCordon(entries, h.logDirs.Paths())
}
