package main

import (
	"os"
	"os/user"
	"strconv"
	"testing"
)

func TestAMissingHomeIsThatOfTheAccount(t *testing.T) {
	account, err := user.LookupId(strconv.Itoa(os.Getuid()))
	if err != nil {
		t.Skipf("skipped: the user has no account: %v", err)
	}
	for set, want := range map[string]string{"": account.HomeDir, "/chosen": "/chosen"} {
		t.Setenv("HOME", set)
		defaultHome()
		if got := os.Getenv("HOME"); got != want {
			t.Errorf("with HOME=%s: got %s, want %s", set, got, want)
		}
	}
}
