package web

import (
	"crypto/sha256"
	"encoding/base64"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
)

// What a browser may do with an answer (Content-Security-Policy).
const (
	// FilePolicy is every answer's that says nothing else. A picture or a document
	// that a participant made is shown as what it is: an SVG or an HTML file runs no
	// script, also when it is opened by itself.
	FilePolicy = "sandbox; default-src 'none'; img-src 'self' data:; media-src 'self'; style-src 'unsafe-inline'; frame-ancestors 'self'"
	// pagePolicy is the stock frontend's: it writes scripts and styles in its page,
	// compiles some, and makes workers from blobs. It talks to this gateway alone; only
	// pictures that a workflow's notes show may come from elsewhere.
	pagePolicy = "default-src 'self'; script-src 'self' 'unsafe-inline' 'unsafe-eval' blob:; style-src 'self' 'unsafe-inline'; " +
		"img-src 'self' data: blob: https:; media-src 'self' data: blob: https:; font-src 'self' data:; connect-src 'self' data: blob:; " +
		"worker-src 'self' blob:; frame-src 'self' blob:; object-src 'none'; base-uri 'self'; form-action 'self'; frame-ancestors 'self'"
)

// formPolicy is that of our own pages: no script at all, and no style but theirs.
var formPolicy = "default-src 'none'; style-src '" + digest(look) + "'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

// onlinePolicy lets the frontend talk to others over https, and take the script with
// which people sign in at Comfy.org through Google.
var onlinePolicy = strings.NewReplacer("eval' blob:;", "eval' blob: https://apis.google.com;", "connect-src 'self' data: blob:;", "connect-src 'self' data: blob: https: wss:;", "frame-src 'self' blob:;", "frame-src 'self' blob: https:;").Replace(pagePolicy)

// hsts has browsers come over TLS only, for a month from each visit.
const hsts = "max-age=2592000"

// SetHeaders are those of every answer. Per-user answers are never cached by
// anything in between; static ones say otherwise themselves.
func SetHeaders(ctx *fasthttp.RequestCtx) {
	h := &ctx.Response.Header
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "SAMEORIGIN")
	h.Set("Referrer-Policy", "same-origin")
	h.Set(fasthttp.HeaderContentSecurityPolicy, FilePolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin-allow-popups") // Comfy.org's sign-in is one
	h.Set("Permissions-Policy", "geolocation=(), payment=(), usb=()")
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	if ctx.IsTLS() {
		h.Set(fasthttp.HeaderStrictTransportSecurity, hsts)
	}
}

// AsPage lets an answer be part of the frontend: its page, its scripts and the
// workers that are made of them.
func AsPage(ctx *fasthttp.RequestCtx, online bool) {
	policy := pagePolicy
	if online {
		policy = onlinePolicy
	}
	ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, policy)
}

// apart has a browser take a page for one of a site of its own: its scripts run, and have
// neither the cookies nor the storage of this address. Links open, files can be saved;
// questions such as "Leave this page?" are not asked.
const apart = "sandbox allow-scripts allow-popups allow-downloads; "

// Apart lets an answer be part of such a page, and of no other. Nothing that the browser
// keeps comes with it.
func Apart(ctx *fasthttp.RequestCtx) {
	h := &ctx.Response.Header
	if policy := string(h.Peek(fasthttp.HeaderContentSecurityPolicy)); !strings.HasPrefix(policy, "sandbox") {
		h.Set(fasthttp.HeaderContentSecurityPolicy, apart+policy)
	}
	h.Del("Cross-Origin-Opener-Policy") // browsers refuse it together with a sandbox
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
	h.Set(fasthttp.HeaderAccessControlAllowOrigin, "null")
	h.Set(fasthttp.HeaderAccessControlAllowMethods, "*")
	h.Set(fasthttp.HeaderAccessControlAllowHeaders, "*")
	h.Set(fasthttp.HeaderAccessControlMaxAge, "600")
	h.Set("Referrer-Policy", "no-referrer") // the address is the key
	h.DelAllCookies()
}

// SameOrigin refuses what another site's page does with the sign-in that this
// browser has here: every write, every socket, and every read but a person's
// following a link.
func SameOrigin(ctx *fasthttp.RequestCtx) bool {
	h := &ctx.Request.Header
	read := (ctx.IsGet() || ctx.IsHead()) && !IsUpgrade(ctx)
	switch string(h.Peek("Sec-Fetch-Site")) {
	case "same-origin": // the browser compares what it opened: a proxy may have given the gateway another name
		return true
	case "", "none":
	default:
		dest := string(h.Peek("Sec-Fetch-Dest"))
		if !read || string(h.Peek("Sec-Fetch-Mode")) != "navigate" || dest != "" && dest != "document" {
			return false
		}
	}
	origin := string(h.Peek(fasthttp.HeaderOrigin))
	if read || origin == "" { // a browser names it with every write and every socket
		return true
	}
	u, err := url.Parse(origin)
	return err == nil && slices.Contains(Hosts(ctx), strings.ToLower(u.Host)) && (u.Scheme == "https" || !ctx.IsTLS())
}

// IsUpgrade reports whether a request opens a socket.
func IsUpgrade(ctx *fasthttp.RequestCtx) bool {
	return strings.EqualFold(string(ctx.Request.Header.Peek(fasthttp.HeaderUpgrade)), "websocket")
}

// ErrServiceWorker answers a browser that fetches a script to stand between the
// gateway and every page of it from then on, also the next person's sign-in. Whatever
// a participant's page can load could be such a script; the frontend has none.
var ErrServiceWorker = cluster.Errorf(cluster.Forbidden, "Workshop pages cannot register service workers.")

// Hosts are all the names under which a request asks for the gateway: a proxy may
// have put another in the place of the one that the browser opened.
func Hosts(ctx *fasthttp.RequestCtx) []string {
	out := []string{string(ctx.Request.Header.Host()), string(ctx.Host())} // two if the request line has one as well
	for _, said := range ctx.Request.Header.PeekAll("X-Forwarded-Host") {
		out = append(out, strings.ToLower(string(said)))
	}
	return out
}

// Secure reports whether the browser came over TLS: to this gateway, or to a proxy
// before it. A client that makes that up only gets cookies it will not send.
func Secure(ctx *fasthttp.RequestCtx) bool {
	return ctx.IsTLS() || strings.EqualFold(string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedProto)), "https")
}

// Address is where a request comes from, as far as guesses are counted: of IPv6
// a network, since one customer has that many addresses; behind a proxy on this
// machine what the proxy says.
func Address(ctx *fasthttp.RequestCtx) string {
	ap, err := netip.ParseAddrPort(ctx.RemoteAddr().String())
	if err != nil {
		return ctx.RemoteAddr().String()
	}
	ip := ap.Addr().Unmap()
	if ip.IsLoopback() {
		said := string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedFor))
		said = strings.TrimSpace(said[strings.LastIndexByte(said, ',')+1:])
		if behind, err := netip.ParseAddr(said); err == nil {
			ip = behind.Unmap()
		}
	}
	if net, err := ip.WithZone("").Prefix(64); err == nil && ip.Is6() {
		return net.String()
	}
	return ip.String()
}

func cookieName(ctx *fasthttp.RequestCtx, name string) string {
	if Secure(ctx) {
		return "__Host-" + name
	}
	return name
}

// Cookie is the value that SetCookie gave, "" if there is none.
func Cookie(ctx *fasthttp.RequestCtx, name string) string {
	return string(ctx.Request.Header.Cookie(cookieName(ctx, name)))
}

// SetCookie gives a cookie that no script reads and no other site's page sends;
// life 0 takes it away.
func SetCookie(ctx *fasthttp.RequestCtx, name, value string, life time.Duration) {
	k := fasthttp.AcquireCookie()
	defer fasthttp.ReleaseCookie(k)
	k.SetKey(cookieName(ctx, name))
	k.SetValue(value)
	k.SetPath("/")
	k.SetHTTPOnly(true)
	k.SetSecure(Secure(ctx))
	k.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	if k.SetMaxAge(int(life.Seconds())); life == 0 {
		k.SetExpire(fasthttp.CookieExpireDelete)
	}
	ctx.Response.Header.SetCookie(k)
}

// Followed reports whether a person opened this address in a browser.
func Followed(ctx *fasthttp.RequestCtx) bool {
	if !ctx.IsGet() && !ctx.IsHead() || IsUpgrade(ctx) {
		return false
	}
	if mode := ctx.Request.Header.Peek("Sec-Fetch-Mode"); len(mode) > 0 {
		return string(mode) == "navigate"
	}
	return strings.Contains(string(ctx.Request.Header.Peek(fasthttp.HeaderAccept)), "text/html")
}

// FromPage reports whether a page's script asks. A question for the password in
// the midst of somebody's work would help nobody: they reload and sign in.
func FromPage(ctx *fasthttp.RequestCtx) bool {
	return len(ctx.Request.Header.Peek("Sec-Fetch-Mode")) > 0 && !Followed(ctx)
}

// ErrOtherSite answers what SameOrigin refuses.
var ErrOtherSite = cluster.Errorf(cluster.Forbidden, "This request was blocked because it came from another site. If you were on a workshop page, tell your instructor that the proxy must forward the original Host header. In nginx: proxy_set_header Host $http_host;")
