package wording

// ManualURL returns the URL of a page of the manual, such as "backups.md#storage". Messages print it instead of a path,
// because neither the package nor the archive contains the manual. Pass a literal, so that a test can check the page.
func ManualURL(page string) string {
	return "https://github.com/talos-provision/provision/blob/main/docs/" + page
}
