package node_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestACopyOfARunningNodeIsNoMove(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	store, err := persistence.Open(dir, persistence.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := storetest.Copy(dir, copied); err != nil {
		t.Error(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if err := node.ConfirmMove(copied, false); err == nil || !strings.Contains(err.Error(), "copied while its node ran") {
		t.Errorf("the copy: %v", err)
	}
	if err := node.ConfirmMove(copied, true); err != nil {
		t.Errorf("the copy, after a crash: %v", err)
	}
	if err := node.ConfirmMove(dir, false); err != nil {
		t.Errorf("the stopped store: %v", err)
	}
}
