package backup

import (
	"net/http"
	"time"
)

// Small sets how long a transfer may stand still, and how large parts are.
func (t Target) Small(still time.Duration, part int64) Target {
	t.still, t.part = still, part
	return t.QuickRetries()
}

// QuickRetries shortens the delays between retries, but not their number.
func (t Target) QuickRetries() Target {
	t.retryDelay = time.Millisecond
	return t
}

// Through sends a bucket's requests through the given transport.
func (t Target) Through(transport http.RoundTripper) Target {
	t.transport = transport
	return t
}

// WithPartSize sets the size above which a file is uploaded in parts.
func (t Target) WithPartSize(size int64) Target {
	t.part = size
	return t
}
