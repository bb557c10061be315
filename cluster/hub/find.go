package hub

import (
	"context"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// repositoryPage is ORIGIN/ORG/REPO, or a folder of its main branch.
var repositoryPage = regexp.MustCompile(`^(https?://[^/]+)/([\w.-]+/[\w.-]+)(?:/tree/main(/[^?]*)?)?/?$`)

// Find returns the download link of the file called name that l leads to, or "" if there is not
// exactly one. l is the file's own link on a hub, or the page of a repository that lists it. Hugging
// Face lists the files of a gated repository without a token.
func (c *Client) Find(ctx context.Context, l Link, name string) string {
	if file := onHub.FindStringSubmatch(l.URL); file != nil {
		if unescaped, _ := url.PathUnescape(path.Base(file[3])); unescaped == name {
			return l.URL
		}
		return ""
	}
	page := repositoryPage.FindStringSubmatch(l.URL)
	if page == nil {
		return ""
	}
	folder, err := url.PathUnescape(page[3])
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	var said struct{ Siblings []struct{ RFilename string } }
	l.URL = page[1] + "/api/models/" + page[2]
	c.read(ctx, l, &said)
	folder = strings.TrimSuffix(folder, "/") + "/"
	var found []string
	for _, s := range said.Siblings {
		if at := "/" + s.RFilename; at == path.Clean(at) && path.Base(at) == name && strings.HasPrefix(at, folder) {
			found = append(found, at)
		}
	}
	if slices.Contains(found, folder+name) { // the one on the page itself
		found = []string{folder + name}
	}
	if len(found) != 1 {
		return ""
	}
	link, _ := Clean(page[1] + "/" + page[2] + "/resolve/main" + (&url.URL{Path: found[0]}).EscapedPath()) // else it is too long
	return link
}
