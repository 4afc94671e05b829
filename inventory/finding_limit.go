package inventory

import "fmt"

// maxPerFile is how many findings of one file are shown. If there are more, it is usually the same
// mistake many times.
const maxPerFile = 100

// bounded keeps the first findings of each file, and says how many more there are. The findings
// must be sorted.
func (f Findings) bounded() Findings {
	kept := f[:0]
	for end := 0; end < len(f); {
		start := end
		for end < len(f) && f[end].File == f[start].File {
			end++
		}
		if end-start <= maxPerFile {
			kept = append(kept, f[start:end]...)
			continue
		}
		left := f[start+maxPerFile : end]
		more := left[0]
		more.Column, more.Field, more.Severity = 0, "", Warning
		if left.HasErrors() {
			more.Severity = Error
		}
		more.Message, more.Hint = fmt.Sprintf("%d more findings are omitted", len(left)), "fix those above first"
		kept = append(append(kept, f[start:start+maxPerFile]...), more)
	}
	return kept
}
