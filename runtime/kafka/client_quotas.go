package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// DescribeClientQuotas (48), versions 0 and 1: the quotas of clients that fit
// all components of the request. A component names a client, the default, or any
// of a type; a strict request wants nothing else in the quota.
func (h *configHandler) describeClientQuotas(r *request) {
	req := r.body.(*kmsg.DescribeClientQuotasRequest)
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	if err := checkComponents(req.Components); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), explain(err)
		r.answer(resp)
		return
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for _, q := range h.image().Quotas() {
		if fits(q, req) {
			resp.Entries = append(resp.Entries, describedQuota(q))
		}
	}
	r.answer(resp)
}

func checkComponents(list []kmsg.DescribeClientQuotasRequestComponent) error {
	seen := map[string]bool{}
	for _, c := range list {
		switch {
		case c.EntityType == "":
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "a quota filter component has no entity type"}
		case c.EntityType != "user" && c.EntityType != "client-id" && c.EntityType != "ip":
			return &controller.Refusal{Code: kerr.UnsupportedVersion, Why: "unknown entity type: use user, client-id or ip"}
		case seen[c.EntityType]:
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "duplicate quota filter component for entity type " + c.EntityType}
		case c.MatchType < 0 || c.MatchType > 2:
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "unknown match type: use 0 (exact), 1 (default) or 2 (any)"}
		case c.MatchType == 0 && c.Match == nil:
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "an exact match needs an entity name"}
		case c.MatchType != 0 && c.Match != nil:
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "only an exact match takes an entity name; leave it null"}
		}
		seen[c.EntityType] = true
	}
	if seen["ip"] && len(seen) > 1 {
		return &controller.Refusal{Code: kerr.InvalidRequest, Why: "an ip filter cannot be combined with user or client-id"}
	}
	return nil
}

// fits says whether a quota is one that the request wants.
func fits(q controller.Quota, req *kmsg.DescribeClientQuotasRequest) bool {
	for _, c := range req.Components {
		at := slices.IndexFunc(q.Entity, func(e controller.QuotaEntity) bool { return e.Type == c.EntityType })
		if at < 0 {
			return false
		}
		e := q.Entity[at]
		if c.MatchType == 0 && (e.Default || e.Name != *c.Match) || c.MatchType == 1 && !e.Default {
			return false
		}
	}
	return !req.Strict || len(q.Entity) == len(req.Components)
}

func describedQuota(q controller.Quota) kmsg.DescribeClientQuotasResponseEntry {
	to := kmsg.NewDescribeClientQuotasResponseEntry()
	for _, e := range q.Entity {
		entity := kmsg.NewDescribeClientQuotasResponseEntryEntity()
		entity.Type = e.Type
		if !e.Default {
			entity.Name = &e.Name
		}
		to.Entity = append(to.Entity, entity)
	}
	slices.SortFunc(to.Entity, func(a, b kmsg.DescribeClientQuotasResponseEntryEntity) int { return strings.Compare(a.Type, b.Type) })
	for _, key := range slices.SortedFunc(maps.Keys(q.Values), byQuotaOrder) {
		value := kmsg.NewDescribeClientQuotasResponseEntryValue()
		value.Key, value.Value = key, q.Values[key]
		to.Values = append(to.Values, value)
	}
	return to
}

// quotaOrder is how Kafka happens to order the values of a quota. Clients' tests
// compare whole answers.
var quotaOrder = []string{"consumer_byte_rate", "request_percentage", "producer_byte_rate"}

func byQuotaOrder(a, b string) int {
	return cmp.Or(cmp.Compare(uint(slices.Index(quotaOrder, a)), uint(slices.Index(quotaOrder, b))), strings.Compare(a, b))
}

// AlterClientQuotas (49), versions 0 and 1: sets and removes what clients may
// use. A client without a name is the default of its type. Each entry has a
// result of its own.
func (h *configHandler) alterClientQuotas(r *request) {
	req := r.body.(*kmsg.AlterClientQuotasRequest)
	ctx, cancel := context.WithTimeout(r.whileConnected(), changeMax)
	defer cancel()
	list := make([]controller.QuotaAlteration, len(req.Entries))
	for i := range req.Entries {
		list[i] = quotaAlteration(&req.Entries[i])
	}
	results, err := h.catalog.Controller().AlterQuotas(ctx, list, req.ValidateOnly)
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for i := range req.Entries {
		to := kmsg.NewAlterClientQuotasResponseEntry()
		failed := resultOf(results, err, i)
		to.ErrorCode, to.ErrorMessage = codeOf(failed), explain(failed)
		for _, e := range req.Entries[i].Entity {
			entity := kmsg.NewAlterClientQuotasResponseEntryEntity()
			entity.Type, entity.Name = e.Type, e.Name
			to.Entity = append(to.Entity, entity)
		}
		slices.SortFunc(to.Entity, func(a, b kmsg.AlterClientQuotasResponseEntryEntity) int { return strings.Compare(a.Type, b.Type) })
		resp.Entries = append(resp.Entries, to)
	}
	r.answer(resp)
}

func quotaAlteration(q *kmsg.AlterClientQuotasRequestEntry) controller.QuotaAlteration {
	a := controller.QuotaAlteration{Values: map[string]*float64{}}
	for _, e := range q.Entity {
		a.Entity = append(a.Entity, controller.QuotaEntity{Type: e.Type, Name: nullable.OrEmpty(e.Name), Default: e.Name == nil})
	}
	for i := range q.Ops {
		op := &q.Ops[i]
		if _, twice := a.Values[op.Key]; twice {
			a.Twice = op.Key
		}
		a.Values[op.Key] = &op.Value
		if op.Remove {
			a.Values[op.Key] = nil
		}
	}
	return a
}
