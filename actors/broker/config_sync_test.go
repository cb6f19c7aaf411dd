package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAConfigSyncServesOnlyThoseWhoCalledBeforeItBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newConfigSync(func(context.Context) error {
			time.Sleep(time.Second)
			return nil
		})
		for range 100 {
			go func() { _ = s.sync(t.Context()) }()
			synctest.Wait()
		}
		time.Sleep(time.Hour)
		if got := s.begun.Load(); got != 2 {
			t.Errorf("%d requests, want one for the first caller and one for the others", got)
		}
	})
}
