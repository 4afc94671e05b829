// Package reference makes the pages of docs/reference that follow from the code. The routes of the admin API come
// from its OpenAPI document, the page about alerts from their rules, and the others from declarations. The test
// compares the results with the committed pages. With UPDATE=1, it writes them.
package reference
