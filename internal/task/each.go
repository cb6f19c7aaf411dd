package task

import (
	"cmp"
	"sync/atomic"
)

// Parallel calls do for all elements of list at once, and waits for them.
func Parallel[T any](list []T, do func(i int, element T)) {
	var all Group
	for i, element := range list {
		all.Start(func() { do(i, element) })
	}
	all.Wait()
}

// Map is Parallel that returns the results, in the order of list.
func Map[T, R any](list []T, do func(T) R) []R {
	results := make([]R, len(list))
	Parallel(list, func(i int, element T) { results[i] = do(element) })
	return results
}

// Each calls do for the elements of list, width of them at a time, and stops after the first error.
func Each[T any](list []T, width int, do func(i int, element T) error) error {
	for first := 0; first < len(list); first += width {
		some := list[first:min(first+width, len(list))]
		errs := make([]error, len(some))
		Parallel(some, func(i int, element T) { errs[i] = do(first+i, element) })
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
