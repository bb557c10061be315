// Package outcome is how a try at a job can end, as the queue, pages and history read it.
package outcome
