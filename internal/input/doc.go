// Package input is the one reader of the files that the inventory, the settings or a flag can name. It bounds their size,
// decodes their text, and parses YAML within limits. Its errors have file and line, and nothing of a secret (I9).
// Package secret decrypts files, and package yamlhint explains mistakes in YAML.
package input
