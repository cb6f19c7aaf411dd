package widen

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/text/plural"
)

// Merger is a sink whose tables may have second columns, such as NAME_2.
type Merger interface {
	// Merge moves the values of a column's field from its second columns and from _unknown into the
	// column, and drops the second columns. It returns when readers see that.
	//
	// It is called between two deliveries, once all that was delivered is committed. Deliveries
	// follow an error too. progress counts the bytes of files, and any goroutine may call it.
	Merge(ctx context.Context, column string, progress func(done, total int64)) (Merged, error)
}

// Merged is what a merge has done. It is zero if there was nothing to do.
type Merged struct {
	Files  int64 // rewritten
	Values int64 // moved into the column
}

// ErrNoTable is the answer of a sink whose records do not decide on its columns.
var ErrNoTable = errors.New("it keeps no table whose columns follow the records: name an iceberg sink, or an hdfs sink with the parquet serializer and no schema")

const secondsNamedMax = 3

// MergeAdvice names a sink's second and unfilled columns, and the command that calls Merger.Merge. It is "" without any.
func MergeAdvice(agent, sink string, seconds []string) string {
	if len(seconds) == 0 {
		return ""
	}
	return fmt.Sprintf("values lie in a second column or in _unknown (%s), where a query by their field's name misses them; run sluice table merge %s %s %s",
		plural.Some(seconds, secondsNamedMax), agent, sink, seconds[0])
}
