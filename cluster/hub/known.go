package hub

import "net/url"

// IsKnownHost reports whether a clean link is on Hugging Face or Civitai.
func IsKnownHost(link string) bool {
	u, err := url.Parse(link)
	return err == nil && u.Scheme == "https" && isService(u.Host)
}
