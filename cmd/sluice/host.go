package main

import (
	"os"
	"path/filepath"
)

// serviceSettings returns the path of sluice.yaml in the directory that systemd names
// for a unit's ConfigurationDirectory=, or "" if there is no such file.
func serviceSettings() string {
	for _, dir := range filepath.SplitList(os.Getenv("CONFIGURATION_DIRECTORY")) {
		path := filepath.Join(dir, "sluice.yaml")
		// An unreadable file is returned too: reading it reports the error.
		if _, err := os.Lstat(path); !os.IsNotExist(err) {
			return path
		}
	}
	return ""
}
