package task

import (
	"cmp"
	"sync/atomic"
)

// Each calls do for the elements of list, width of them at a time, and stops after the first error.
func Each[T any](list []T, width int, do func(i int, element T) error) error {
	for first := 0; first < len(list); first += width {
		errs := make([]error, min(width, len(list)-first))
		var all Group
		for i := range errs {
			all.Start(func() { errs[i] = do(first+i, list[first+i]) })
		}
		all.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// All calls do for every element, whatever fails, on at most so many goroutines. It returns the first error.
func All[T any](list []T, workers int, do func(T) error) error {
	errs := make([]error, len(list))
	var next atomic.Int64
	var all Group
	for range min(workers, len(list)) {
		all.Start(func() {
			for i := int(next.Add(1)) - 1; i < len(list); i = int(next.Add(1)) - 1 {
				errs[i] = do(list[i])
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}
