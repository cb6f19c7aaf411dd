package kafkatools

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/java/javalib"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// quotaTypes are the entities that have quotas and no configs, by their names in
// the protocol.
var quotaTypes = map[string]string{"clients": "client-id", "users": "user", "ips": "ip"}

func alterQuotas(ctx context.Context, c *kadm.Client, of *entities, add map[string]*string, remove []string) error {
	entry := kadm.AlterClientQuotaEntry{}
	for i, kind := range of.types {
		part := kadm.ClientQuotaEntityComponent{Type: quotaTypes[kind]}
		if of.names[i] != "" {
			part.Name = &of.names[i]
		}
		entry.Entity = append(entry.Entity, part)
	}
	for name, text := range add {
		value, err := strconv.ParseFloat(*text, 64)
		if err != nil && strings.Contains(strings.ToLower(name+*text), "password") {
			return &cli.UsageError{Err: fmt.Errorf("--add-config %s: a password belongs in SCRAM-SHA-256=[password=...] or SCRAM-SHA-512=[password=...]", name)}
		} else if err != nil {
			return &cli.UsageError{Err: fmt.Errorf("--add-config %s=%s: want a number for a quota", name, *text)}
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: name, Value: value})
	}
	for _, name := range remove {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: name, Remove: true})
	}
	answers, err := c.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return kafkaclient.Refusal("alter quotas", err, "")
	}
	for _, a := range answers {
		if a.Err != nil {
			return kafkaclient.Refusal("alter quotas of "+quotaOwner(a.Entity), a.Err, a.ErrMessage)
		}
	}
	return nil
}

func describeQuotas(ctx context.Context, c *kadm.Client, w io.Writer, of *entities) error {
	var wanted []kadm.DescribeClientQuotaComponent
	for i, kind := range of.types {
		part := kadm.DescribeClientQuotaComponent{Type: quotaTypes[kind], MatchType: kmsg.QuotasMatchTypeAny}
		switch {
		case i >= len(of.names):
		case of.names[i] == "":
			part.MatchType = kmsg.QuotasMatchTypeDefault
		default:
			part.MatchType, part.MatchName = kmsg.QuotasMatchTypeExact, &of.names[i]
		}
		wanted = append(wanted, part)
	}
	found, err := c.DescribeClientQuotas(ctx, true, wanted)
	if err != nil {
		return kafkaclient.Refusal("describe quotas", err, "")
	}
	for _, q := range found {
		var values []string
		for _, v := range q.Values {
			values = append(values, v.Key+"="+javalib.Double(v.Value))
		}
		fmt.Fprintf(w, "Quota configs for %s are %s\n", terminal.Escape(quotaOwner(q.Entity)), strings.Join(values, ", "))
	}
	return nil
}

// quotaOwner says whose a quota is, as kafka-configs.sh does: users first.
func quotaOwner(e kadm.ClientQuotaEntity) string {
	var parts []string
	for _, kind := range [][2]string{{"user", "user-principal"}, {"client-id", "client-id"}, {"ip", "ip"}} {
		for _, part := range e {
			switch {
			case part.Type != kind[0]:
			case part.Name == nil:
				parts = append(parts, "the default "+kind[1])
			default:
				parts = append(parts, kind[1]+" '"+*part.Name+"'")
			}
		}
	}
	return strings.Join(parts, ", ")
}
