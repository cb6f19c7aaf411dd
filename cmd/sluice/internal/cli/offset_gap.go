package cli

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// WithOffsetGap adds --offset-gap. Without that flag, *offsets stays nil.
func WithOffsetGap(cmd *cobra.Command, offsets **int64) {
	cmd.Flags().Var(gapValue{offsets}, "offset-gap", "skip `N` offsets in each partition (default: by its peak rate)")
}

type gapValue struct{ offsets **int64 }

func (gapValue) Type() string { return "int" }

func (v gapValue) String() string {
	if *v.offsets == nil {
		return ""
	}
	return strconv.FormatInt(**v.offsets, 10)
}

func (v gapValue) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return errors.New("want a whole number of offsets")
	}
	*v.offsets = &n
	return lineage.CheckFixedGap(&n, false)
}

// GapRange describes the sizes of some offset gaps.
func GapRange(least, most int64) string {
	if most > least {
		return fmt.Sprintf("%d to %d offsets", least, most)
	}
	return fmt.Sprintf("%d offsets", least)
}
