package input

import "regexp"

// Template finds an action of a Go template, such as {{ .name }}, in a text that should have been rendered.
var Template = regexp.MustCompile(`\{\{-?\s*[.$\w].*\}\}`)
