package internal_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/clientstats"
)

func TestRatesFollowTheRecentPast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clientstats.New("peer")
		for _, records := range []int64{100, 7, 0} {
			for range 120 {
				s.Request("app")
				s.Transferred(records, 10*records)
				time.Sleep(100 * time.Millisecond)
			}
			if c := s.Client(); c.RequestsPerSecond != 10 || c.RecordsPerSecond != float64(10*records) || c.BytesPerSecond != float64(100*records) {
				t.Errorf("after 12 s of 10 requests a second with %d records: %+v", records, c)
			}
		}
		time.Sleep(11 * time.Second)
		if c := s.Client(); c.RequestsPerSecond != 0 || c.Requests != 360 || c.Records != 120*107 {
			t.Errorf("idle: %+v", c)
		}
	})
}

func TestTheIDAndTheTopicsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clientstats.New("peer")
		s.Request("\xff" + strings.Repeat("é", 10_000))
		for i := range 1000 {
			s.Topic(fmt.Sprint("old-", i))
		}
		if c := s.Client(); len(c.ID) > 132 || !utf8.ValidString(c.ID) || len(c.Topics) != 16 || !c.MoreTopics {
			t.Errorf("%+v", c)
		}
		time.Sleep(time.Minute)
		s.Request("app")
		s.Topic("new")
		if c := s.Client(); len(c.Topics) != 16 || !slices.Contains(c.Topics, "new") {
			t.Errorf("a new topic does not replace an idle one: %+v", c)
		}
	})
}
