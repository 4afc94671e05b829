package canonical

// Hardware is what selectors are evaluated on. The zero value means that it is unknown.
type Hardware struct{}
