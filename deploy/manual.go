// Package deploy embeds the manual's source. Package agent/internal/manual renders it.
package deploy

import "embed"

// Manual holds the pages and their images, by their paths in this folder.
//
//go:embed changelog.md guide/*.md guide/reference/*.md guide/images
var Manual embed.FS
