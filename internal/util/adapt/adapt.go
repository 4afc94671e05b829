// Package adapt completes the arguments of released constructors. A released interface cannot get a method, so a value
// from another program may lack some that the product's own values have. The constructor fills these in once, so that
// the code behind it need not ask what a value can do.
package adapt

// Or returns value if it has the methods of T, and otherwise fallback.
func Or[T any](value any, fallback T) T {
	if able, has := value.(T); has {
		return able
	}
	return fallback
}
