package config_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestTheMemoryBudgetFollowsTheLimit(t *testing.T) {
	for _, c := range []struct {
		limit, budget string
		want          int64
		err           string
	}{
		{limit: "24GiB", budget: "0", want: 512 << 20},
		{limit: "512Mi", budget: "0", want: 128 << 20},
		{limit: "8GiB", budget: "2GiB", want: 2 << 30},
		{limit: "1GiB", budget: "1GiB", err: "more than half"},
		{limit: "512", budget: "0", err: "at least 64 MiB"},
		{limit: "0", budget: "lots", err: "not a size"},
	} {
		n, _, err := config.Read(config.Input{Flags: map[string]string{"memory-limit": c.limit, "memory-budget": c.budget}})
		switch {
		case c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)):
			t.Errorf("%+v: got error %v", c, err)
		case c.err == "" && (err != nil || n.Memory.WithDefaults().Budget != c.want):
			t.Errorf("%+v: got %+v, %v", c, n.Memory.WithDefaults(), err)
		}
	}
}

func TestBatchesAreValidatedUnlessTurnedOff(t *testing.T) {
	for environ, skip := range map[string]bool{"": false, "SLUICE_VALIDATE_BATCHES=false": true} {
		if n, _, err := config.Read(config.Input{Environ: []string{environ}}); err != nil || n.Kafka.SkipValidation != skip {
			t.Errorf("%q: SkipValidation is %v, error %v", environ, n.Kafka.SkipValidation, err)
		}
	}
}

func TestTheDiskReserveTakesUnitsLikeTheMemoryLimit(t *testing.T) {
	n, _, err := config.Read(config.Input{Flags: map[string]string{"store-min-free": "2GiB"}})
	if err != nil || n.MinFree != 2<<30 {
		t.Errorf("got %d, %v; want 2 GiB", n.MinFree, err)
	}
}
