package topotest

import (
	"errors"

	"github.com/spf13/cobra"
)

// initialize is --init.
func initialize(*cobra.Command, string, []string) error { return errors.ErrUnsupported }
