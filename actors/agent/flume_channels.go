package agent

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/flumelog"
	"github.com/sluicehq/sluice/internal/client/jceks"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/topologies"
)

// flumeFiles says where Flume keeps the events of c, if it keeps them on disk.
func flumeFiles(c *topologies.Component) (files flumelog.Channel, ok bool) {
	if c.Kind == nil {
		return files, false
	}
	s := c.Settings.Afresh()
	if c.Kind.Name != "file" && (c.Kind.Name != "spillablememory" || s.Int("overflowCapacity") == 0) {
		return files, false
	}
	files.CheckpointDir = s.Path("checkpointDir")
	if s.Bool("useDualCheckpoints") {
		files.BackupDir = s.Path("backupCheckpointDir")
	}
	for dir := range strings.SplitSeq(s.String("dataDirs"), ",") {
		dir = strings.TrimSpace(dir)
		if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(dir, "~/") {
			dir = filepath.Join(home, dir[2:])
		}
		if dir != "" {
			files.DataDirs = append(files.DataDirs, filepath.Clean(dir))
		}
	}
	if wantsEncryption(c) {
		files.Key = flumeKeys(s)
	}
	return files, true
}

// flumeKeys reads each key once: unsealing one is slow, and every log names one.
func flumeKeys(s topologies.Settings) func(alias string) ([]byte, error) {
	known := map[string][]byte{}
	return func(alias string) ([]byte, error) {
		if alias = strings.ToLower(alias); known[alias] != nil {
			return known[alias], nil
		}
		password, err := readPassword(s.Path(keyStorePassword))
		if err != nil {
			return nil, err
		}
		data, err := bounded.ReadFile(s.Path(keyStoreFile), maxKeyStoreBytes)
		if err != nil {
			return nil, err
		}
		store, err := jceks.Read(data, password)
		if err == nil {
			password, err = keyPassword(s, alias, password)
		}
		if err == nil {
			known[alias], err = store.AESKey(alias, password)
		}
		return known[alias], err
	}
}

// importReceipt is the file that says that Flume's files with this fingerprint are imported.
// It is not in Badger, so that validate can see it beside a running agent and without keys.
func importReceipt(dir, agent, fingerprint string) string {
	return filepath.Join(dir, "agents", agent, "flume-import."+fingerprint)
}

// FlumeBacklogs warns of each channel of a in whose directories Flume may have left events
// that are not imported into the store in dir. dir is empty if it is unknown.
func FlumeBacklogs(a *topologies.Agent, dir string) (faults []topologies.Fault) {
	for i := range a.Channels {
		c := &a.Channels[i]
		files, ok := flumeFiles(c)
		if !ok {
			continue
		}
		fingerprint, err := files.Fingerprint()
		if err == nil && (fingerprint == "" || files.Drained()) {
			continue
		}
		if _, missing := os.Stat(importReceipt(dir, StateNameIn(dir, a), fingerprint)); dir != "" && missing == nil {
			continue
		}
		where, _ := c.Settings.Value("dataDirs")
		dirs := strings.Join(files.DataDirs, ", ")
		if where.Secret {
			dirs = "its dataDirs"
		}
		f := topologies.Fault{
			Code: "SL0550", Severity: topologies.Warning, Agent: a.Name, Pos: cmp.Or(where.Pos, c.Pos),
			Message: fmt.Sprintf("channel %q: events that Flume has left in %s are not delivered until they are imported", c.Name, dirs),
			Hint:    "stop Flume and sluice, then run: " + importCommand(a, dir),
		}
		if err != nil {
			f.Message = fmt.Sprintf("channel %q: cannot tell whether Flume has left events in %s", c.Name, dirs)
			f.Hint = "make the directories readable, " + f.Hint
		}
		faults = append(faults, f)
	}
	return faults
}

func importCommand(a *topologies.Agent, dir string) string {
	command := "sluice import flume-channel -n " + shellword.Quote(a.Name)
	var files []string
	local := true
	for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
		if !slices.Contains(files, c.Pos.File) {
			_, err := os.Stat(c.Pos.File)
			files, local = append(files, c.Pos.File), local && err == nil
		}
	}
	if local {
		for _, file := range files {
			command += " -f " + shellword.Quote(file)
		}
	}
	if dir != "" {
		command += " --data " + shellword.Quote(dir)
	}
	if !local {
		command += ", with the agent's -f, -u or -z"
	}
	return command
}

// warnOfFlumeBacklogs logs FlumeBacklogs at each start and reload.
func (sc *scope) warnOfFlumeBacklogs(a *topologies.Agent) {
	for _, f := range FlumeBacklogs(a, sc.Dir) {
		sc.Log.Warn(f.Message+"; "+f.Hint, "agent", sc.name, "code", f.Code)
	}
}
