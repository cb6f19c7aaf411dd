package task

import "cmp"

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
