package settings

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	groupsPerRequest = 500
	// retryRefusedAfter keeps a link from being denied, and audited, on every pass.
	retryRefusedAfter = time.Minute
)

// Groups are the configs that are set on a cluster's groups.
type Groups struct {
	Configs map[string]map[string]string // by group
	// Unread has the cluster's refusal for each group that may have configs, and is not in Configs.
	Unread map[string]error
	// Unlisted says that a group with neither members nor offsets may be missing.
	Unlisted bool
}

// GroupReader reads one cluster's group configs again and again. Its zero value is ready, for one goroutine.
type GroupReader struct {
	// What the cluster has refused is not asked for again before retryAt.
	refused     map[string]error
	listRefused bool
	retryAt     time.Time
}

// Read returns the configs of the wanted groups. It asks for those in known even if the cluster
// does not list them. A refusal is no error.
func (r *GroupReader) Read(ctx context.Context, client kmsg.Requestor, wanted func(string) bool, known []string) (Groups, error) {
	if now := time.Now(); !now.Before(r.retryAt) {
		*r = GroupReader{refused: map[string]error{}, retryAt: now.Add(retryRefusedAfter)}
	}
	versions, err := apiVersions(ctx, client)
	if err != nil || !serves(versions, kmsg.ConsumerGroupHeartbeat, 1) { // both came with Kafka 4.0
		return Groups{}, err
	}
	names, all, err := r.list(ctx, client, versions)
	if err != nil {
		return Groups{}, err
	}
	groups := Groups{Configs: map[string]map[string]string{}, Unread: map[string]error{}, Unlisted: !all}
	var asked []string
	for _, name := range distinct(slices.Concat(names, known)) {
		switch {
		case name == "" || !wanted(name):
		case r.refused[name] != nil:
			groups.Unread[name] = r.refused[name]
		default:
			asked = append(asked, name)
		}
	}
	for some := range slices.Chunk(asked, groupsPerRequest) {
		if err := groups.describe(ctx, client, some); err != nil {
			return Groups{}, err
		}
	}
	maps.Copy(r.refused, groups.Unread)
	return groups, nil
}

// list returns all groups that have configs or, failing that, those that the coordinators know.
func (r *GroupReader) list(ctx context.Context, client kmsg.Requestor, versions *kmsg.ApiVersionsResponse) (names []string, all bool, err error) {
	if serves(versions, kmsg.ListConfigResources, 1) && !r.listRefused {
		names, err = listResources(ctx, client, kmsg.ConfigResourceTypeGroupConfig)
		if r.listRefused = isRefusal(err); !r.listRefused {
			return names, true, err
		}
	}
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, false, err
	}
	for _, g := range resp.Groups {
		names = append(names, g.Group)
	}
	return names, false, kerr.ErrorForCode(resp.ErrorCode)
}

func (g Groups) describe(ctx context.Context, client kmsg.Requestor, names []string) error {
	resp, err := describeRequest(kmsg.ConfigResourceTypeGroupConfig, names).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, resource := range resp.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); isRefusal(err) {
			g.Unread[resource.ResourceName] = err
			continue
		} else if err != nil {
			return err
		}
		values := map[string]string{}
		for _, c := range resource.Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				values[c.Name] = nullable.OrEmpty(c.Value)
			}
		}
		g.Configs[resource.ResourceName] = values
	}
	return nil
}

// isRefusal reports whether a broker would answer the same again.
func isRefusal(err error) bool {
	return errors.As(err, new(*kerr.Error)) && !kerr.IsRetriable(err)
}

// UsableForGroup returns those of a group's configs that a node with brokerConfigs would accept
// from a client, and why it refuses each other one.
func UsableForGroup(values, brokerConfigs map[string]string) (usable map[string]string, refused map[string]error) {
	usable, refused = map[string]string{}, map[string]error{}
	for name, value := range values {
		if err := checkForGroup(name, values, brokerConfigs); err != nil {
			refused[name] = err
		} else {
			usable[name] = value
		}
	}
	if len(refused) > 0 { // a heartbeat interval may have fitted only a session timeout that is refused
		rest, more := UsableForGroup(usable, brokerConfigs)
		maps.Copy(refused, more)
		return rest, refused
	}
	return usable, refused
}

func checkForGroup(name string, values, brokerConfigs map[string]string) error {
	if err := configs.Group.Check(name, values[name]); err != nil {
		return err
	}
	if err := configs.CheckGroupBounds(name, values[name], brokerConfigs); err != nil {
		return fmt.Errorf("%w; change that with --broker-configs", err)
	}
	protocol, _, _ := strings.Cut(name, ".")
	heartbeat, session := protocol+".heartbeat.interval.ms", protocol+".session.timeout.ms"
	if name != heartbeat && name != session {
		return nil
	}
	return configs.CheckGroupTiming(map[string]string{heartbeat: values[heartbeat], session: values[session]}, brokerConfigs)
}
