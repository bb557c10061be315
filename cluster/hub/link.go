package hub

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Link is where a file is, and what may be used to get it.
type Link struct {
	URL    string `cbor:"1,keyasint,omitempty"`
	Near   bool   `cbor:"2,keyasint,omitempty"` // the instructor gave it: its own host may be a private one
	Tokens bool   `cbor:"3,keyasint,omitempty"` // the workshop's tokens may be used

	route *Route // see Via
}

// LinkOf is a model's. Tokens open the instructor's private files too, so no participant's link gets them
// before the instructor has asked for it.
func LinkOf(m catalogue.Model) Link {
	l := Link{URL: m.Link, Near: m.AskedBy == "", Tokens: m.AskedBy == "" || m.Owner == "" && m.Wanted != 0}
	if m.Pinned != "" {
		l.URL = m.Pinned
	}
	return l
}

const (
	huggingFaceHost = "huggingface.co"
	maxPasted       = 4 << 10               // bytes of a link before it is cleaned
	maxCleaned      = catalogue.MaxLink / 3 // and afterwards
)

var (
	huggingFaceHosts = []string{huggingFaceHost, "hf.co"}
	civitaiHosts     = []string{"civitai.com", "civitai.red", "civitai.green"}
	sharingHosts     = []string{"drive.google.com", "docs.google.com", "drive.usercontent.google.com", "dropbox.com", "onedrive.live.com", "1drv.ms", "mega.nz", "wetransfer.com", "we.tl"}

	// selectors choose a file, so they are stored. trackers have no effect on it, so they are dropped.
	selectors   = []string{"type", "format", "size", "fp", "quantType", "fileId", "modelVersionId", "dl"}
	trackers    = regexp.MustCompile(`(?i)^(utm_.*|ref|ref_(code|src|url)|referrer|(fb|g|d|ms|tt|tw|y)clk?id|[gw]braid|igshid|mc_[ce]id|_ga|_gl|si|spm|usp|not-for-all-audiences|download)$`)
	credentials = regexp.MustCompile(`(?i)sig|key|auth|secret|pass|credential|token|jwt|policy|session`)

	unownedBlob = regexp.MustCompile(`^(https://huggingface\.co/[\w.-]+)/blob/`) // the oldest repositories have no organisation
	driveFile   = regexp.MustCompile(`^/file/d/[^/]+/(view|edit|preview)$`)
)

// Tokens lists, for New, the origins that may receive each service's token.
func Tokens(huggingFace, civitai string) map[string]string {
	tokens := map[string]string{}
	for _, host := range huggingFaceHosts {
		tokens["https://"+host] = huggingFace
	}
	for _, host := range civitaiHosts {
		tokens["https://"+host] = civitai
	}
	return tokens
}

// isService reports whether a host is Hugging Face or Civitai itself. Other hosts may mirror their routes.
func isService(host string) bool {
	return slices.Contains(huggingFaceHosts, host) || slices.Contains(civitaiHosts, host)
}

// WhichLink tells the reader what to copy instead of a link that leads to no model file.
const WhichLink = "Copy the address of the model's page on Hugging Face or Civitai, or a public link that downloads the file directly."

var (
	errNotALink   = cluster.Errorf(cluster.Invalid, "This is not a valid download link. It must start with https:// or http:// and be at most %d characters long.", maxCleaned)
	errCredential = cluster.Errorf(cluster.Invalid, "This link contains a password or signature, which the workshop won't store. %s", WhichLink)
	errParameter  = cluster.Errorf(cluster.Invalid, "This link may contain a password or signature, which the workshop won't store. Remove the question mark and everything after it, then try again.")
	errSharing    = cluster.Errorf(cluster.Invalid, "Share links from Google Drive, Dropbox and similar services aren't supported. %s", WhichLink)
)

// IsShareLink reports whether a pasted link is refused as the page of a file-sharing service.
func IsShareLink(link string) bool {
	u, err := parsePasted(link)
	return err == nil && isSharePage(u, u.Query())
}

// Clean returns a pasted link as it may be stored and shown, without any request. It drops ?token= and
// tracking parameters, and replaces Hugging Face's page about a file with the file's own link. A link
// that may hold another secret is Invalid, and the error repeats no part of it.
func Clean(link string) (string, error) {
	u, err := parsePasted(link)
	if err != nil {
		return "", err
	}
	query, malformed := url.ParseQuery(u.RawQuery)
	switch {
	case u.User != nil:
		return "", errCredential
	case isSharePage(u, query):
		return "", errSharing
	}
	shown := query.Get("show_file_info")
	query.Del("show_file_info")
	if err := keepSelectors(query, isService(u.Host)); err != nil {
		return "", err
	}
	if malformed != nil && !isService(u.Host) {
		return "", errParameter
	}
	link = u.Scheme + "://" + u.Host + u.EscapedPath()
	if at, ok := parseRepository(link); ok {
		link = at.cleaned(link, shown)
	} else {
		link = unownedBlob.ReplaceAllString(link, "$1/resolve/")
	}
	if page := civitaiPage.FindStringSubmatch(link); page != nil && isService(u.Host) {
		link = page[1] + "/" + page[2] + "/" + page[3] // the rest is the model's title
	}
	if len(query) > 0 && u.Host != huggingFaceHost {
		link += "?" + query.Encode()
	}
	if len(link) > maxCleaned {
		return "", errNotALink
	}
	return link, nil
}

// parsePasted accepts the brackets and quotes that mail and chat put around a link, and a service's
// link without its scheme. It gives each service one spelling, so that its token is found.
func parsePasted(link string) (*url.URL, error) {
	link = strings.Trim(strings.TrimSpace(link), "<>\"“”")
	service := func(host string) string {
		return strings.TrimPrefix(strings.TrimSuffix(strings.ToLower(host), ":443"), "www.")
	}
	if host, _, _ := strings.Cut(link, "/"); isService(service(host)) {
		link = "https://" + link
	}
	u, err := url.Parse(link)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || strings.Contains(u.Host, "%") || len(link) > maxPasted {
		return nil, errNotALink
	}
	if host := service(u.Host); slices.Contains(huggingFaceHosts, host) {
		u.Scheme, u.Host = "https", huggingFaceHost
	} else if isService(host) {
		u.Scheme, u.Host = "https", host
	}
	return u, nil
}

// isSharePage excepts Dropbox's older links with ?dl=1, which download the file and need no key.
func isSharePage(u *url.URL, query url.Values) bool {
	if query.Get("dl") == "1" && !query.Has("rlkey") {
		return false
	}
	return slices.Contains(sharingHosts, strings.TrimPrefix(strings.ToLower(u.Host), "www.")) || driveFile.MatchString(u.Path)
}

// keepSelectors removes every other parameter. An unknown one is harmless at a service, where it holds
// the state of a page. Elsewhere it may select the file or be a secret, so it is refused.
func keepSelectors(query url.Values, service bool) (err error) {
	for key := range query {
		switch {
		case slices.Contains(selectors, key):
			continue
		case key == "token" || trackers.MatchString(key):
		case credentials.MatchString(key):
			return errCredential
		case !service:
			err = errParameter
		}
		delete(query, key)
	}
	return err
}
