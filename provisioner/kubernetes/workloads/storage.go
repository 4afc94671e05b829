package workloads

import "slices"

// Storage is what the storage operators of a cluster say about their data.
type Storage struct {
	// Awaited names the operators that were asked.
	Awaited []string
	Faults  []Fault
	// Unchecked names the operators that cannot be asked, each with the reason.
	Unchecked []string
}

// Fault is something that makes data less redundant, or keeps that from being known.
type Fault struct {
	// Key stays the same while the fault lasts. It is stored with an approval.
	Key string
	// Missing is its extent, such as a number of replicas.
	Missing int
	Text    string
}

func (f Fault) String() string { return f.Text }

// Extents returns the extent of each fault, by its key.
func (s Storage) Extents() map[string]int {
	extents := map[string]int{}
	for _, f := range s.Faults {
		extents[f.Key] = f.Missing
	}

	return extents
}

// Without leaves out the faults that are no larger than the accepted ones.
func (s Storage) Without(accepted map[string]int) Storage {
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f Fault) bool { return f.Missing <= accepted[f.Key] })

	return s
}

// CountMissing returns the extent of all faults together.
func (s Storage) CountMissing() (missing int) {
	for _, f := range s.Faults {
		missing += f.Missing
	}

	return missing
}

// DescribeFaults names the first faults.
func (s Storage) DescribeFaults() string { return joinFirst(s.Faults, MostExplained, "; ") }
