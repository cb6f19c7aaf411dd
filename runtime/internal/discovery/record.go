// Package discovery lets brokers that were configured for ZooKeeper find each other through it.
//
// They agree on a cluster's bootstrap voters in one persistent znode, which each member also keeps
// on disk and restores if ZooKeeper loses it. All else is left to Raft. A broker that finds no
// other runs standalone, and restarts as the only bootstrap voter when a new one registers.
package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
)

const (
	// recordFile is a member's copy of the record; see persistence/FORMAT.md.
	recordFile = "zookeeper"
	// brokersMax keeps the record within one request to ZooKeeper.
	brokersMax = 50
)

// record is what the brokers of one ZooKeeper agree on. It is in one of three states:
//
//   - Gathering: neither Voters nor Standalone is set. Brokers add themselves.
//   - Standalone: it counts only while that broker has a session. If it is Joinable, new brokers add themselves.
//   - Cluster: Token and Voters never change again. Brokers add themselves and update their addresses.
type record struct {
	// Token is random, and chosen by the broker that began the gathering.
	Token      string          `json:"token,omitempty"`
	Standalone int32           `json:"standalone,omitempty"`
	Joinable   bool            `json:"joinable,omitempty"`
	Voters     []int32         `json:"voters,omitempty"`
	Brokers    map[int32]entry `json:"brokers,omitempty"`
}

type entry struct {
	Address string `json:"address"` // of the node port
	HasData bool   `json:"hasData,omitempty"`
	// WasStandalone lasts until the broker has opened its store as a member.
	WasStandalone bool `json:"wasStandalone,omitempty"`
}

func (r record) isCluster() bool { return len(r.Voters) > 0 }

func (r record) ids() []int32 { return slices.Sorted(maps.Keys(r.Brokers)) }

// with returns a copy of r that has the broker.
func (r record) with(id int32, e entry) record {
	brokers := map[int32]entry{}
	maps.Copy(brokers, r.Brokers)
	brokers[id] = e
	r.Brokers = brokers
	return r
}

func (r record) encode() []byte {
	data, _ := json.Marshal(r) // it has only strings and numbers
	return data
}

var addressForm = regexp.MustCompile(`^([\w.-]{1,253}|\[[0-9a-fA-F:.]{2,45}\]):[0-9]{1,5}$`)

// parseRecord returns the zero record for no data.
func parseRecord(data []byte) (r record, err error) {
	if len(data) == 0 {
		return r, nil
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return record{}, err
	}
	for _, id := range slices.Concat(r.ids(), r.Voters) {
		if id < 1 || !addressForm.MatchString(r.Brokers[id].Address) {
			return record{}, fmt.Errorf("broker %d has no valid id and address", id)
		}
	}
	return r, nil
}

// loadRecord returns the zero record if the directory is no member's.
func loadRecord(dir string) (record, error) {
	path := filepath.Join(dir, recordFile)
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return record{}, err
	}
	r, err := parseRecord(data)
	if err != nil {
		return r, fmt.Errorf("%s is damaged (%w); delete it, and start this broker after the others", path, err)
	}
	return r, nil
}

func (r record) save(dir string) error {
	path := filepath.Join(dir, recordFile)
	return durable.File{Path: path, Temp: path + ".new"}.Replace(r.encode())
}
