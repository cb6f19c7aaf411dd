package persistence_test

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/channelstate"
)

func TestAnAgentsStateIsReadFromAnOpenOrClosedStore(t *testing.T) {
	tier.Medium(t)
	dir, temp := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temp)
	s := open(t, dir)
	for _, name := range []string{"channel/a1/unread", "channel/a1/begun", "channel/a1/done", "channel/a10/other"} {
		submit(t, s, appendOf(openLog(t, s, name, persistence.LogOptions{}), 1, 64, 5))
	}
	openLog(t, s, "channel/a1/empty", persistence.LogOptions{})
	submit(t, s, &persistence.Write{Sets: []persistence.KV{
		{Key: persistence.NodeKey("fleet-identity"), Value: []byte("host")},
		{Key: persistence.ChannelKey("a1", "begun", "cursor"), Value: channelstate.New(2).AppendCursor(nil)},
		{Key: persistence.ChannelKey("a1", "done", "cursor"), Value: channelstate.New(5).AppendCursor(nil)},
		{Key: persistence.CheckpointKey("a1", "r1", "begun", "p/log"), Value: []byte("position")},
		{Key: persistence.CheckpointKey("a10", "r2", "other", "p/log"), Value: []byte("another's")},
		{Key: persistence.SinkKey("a1", "k1", "file/1"), Value: []byte("length")},
	}})
	want := &persistence.AgentState{
		Backlogs:        map[string]int64{"unread": 5, "begun": 3, "done": 0, "empty": 0},
		LastEventMillis: 1,
		FleetIdentity:   []byte("host"),
		Sources:         map[string][]persistence.KV{"r1": {{Key: []byte("p/log"), Value: []byte("position")}}},
		Sinks:           map[string][]persistence.KV{"k1": {{Key: []byte("file/1"), Value: []byte("length")}}},
	}
	check := func(when string) {
		got, err := persistence.ReadAgentState(dir, "a1", persistence.Options{Keys: suiteKeys, Log: quiet})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", when, got, err, want)
		}
		if left, _ := os.ReadDir(temp); len(left) > 0 {
			t.Errorf("%s: %v is left in the temporary directory", when, left)
		}
	}
	check("open")
	closeStore(t, s)
	check("closed")
	closeStore(t, open(t, dir))
}

func TestADamagedStoreIsNotTakenForOneWithoutABacklog(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	submit(t, s, appendOf(openLog(t, s, "channel/a1/c1", persistence.LogOptions{}), 1, 64, 5))
	closeStore(t, s)
	if err := os.RemoveAll(filepath.Join(dir, "badger")); err != nil {
		t.Fatal(err)
	}
	if got, err := persistence.ReadAgentState(dir, "a1", persistence.Options{Keys: suiteKeys, Log: quiet}); err == nil {
		t.Errorf("got %+v, want an error", got)
	}
}
