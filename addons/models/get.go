package models

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

const (
	stallTimeout = time.Minute
	maxRetries   = 4   // in a row, without receiving anything
	longestWait  = 300 // seconds; the hub's rate limits last that long
)

// refusal is an answer of the hub that a retry would not change.
type refusal struct{ error }

var errNoAccess = refusal{errors.New("the hub does not have it, or you have no access; check the full name (OWNER/NAME) and the revision. " +
	"For a gated or private model, accept its terms and set HF_TOKEN")} // the hub does not reveal private names

// get requests a path of the hub, and retries after passing trouble. Each call of read gets the body from the byte *done on.
func (s *Store) get(ctx context.Context, path string, done *int64, read func(io.Reader) error) error {
	if s.Offline {
		return errors.New("it is not in the cache, and HF_HUB_OFFLINE is set; unset that variable")
	}
	token := s.Token
	for retries := 0; ; retries++ {
		from := *done
		response, err := s.getOnce(ctx, path, token, from, read)
		if *done > from {
			retries = 0
		}
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case response.StatusCode == http.StatusUnauthorized && token != "": // a bad token is rejected even for public models
			token = ""
			continue
		case errors.Is(err, errNoAccess) && token != s.Token:
			return errors.New("the hub rejected your token, and has no public model of that name; run hf auth login, or set HF_TOKEN")
		case errors.As(err, new(refusal)):
			return err
		case retries >= maxRetries:
			return fmt.Errorf("%w; try again later, or set HF_HUB_OFFLINE=1 to use what your cache has", err)
		}
		wait := waitAfter(response, retries)
		s.tell(fmt.Sprintf("Trying the hub again in %s", wait), 0, 0)
		pace.Sleep(ctx, wait) // after an interruption, the next attempt ends the loop
	}
}

var resetTime = lazyregexp.New(`\bt=(\d+)`)

// waitAfter returns the pause that the hub asks for, or else a second for each retry so far.
func waitAfter(response http.Response, retries int) time.Duration {
	asked := response.Header.Get("Retry-After")
	if m := resetTime.FindStringSubmatch(response.Header.Get("RateLimit")); m != nil && response.StatusCode == http.StatusTooManyRequests {
		asked = m[1]
	}
	seconds, err := strconv.Atoi(asked)
	if err != nil {
		seconds = retries
	}
	return time.Duration(min(seconds, longestWait)) * time.Second
}

// getOnce gives up if the answer stalls. The token does not follow redirects to other domains.
func (s *Store) getOnce(ctx context.Context, path, token string, from int64, read func(io.Reader) error) (none http.Response, _ error) {
	ctx, watchdog, stop := stall.Watch(ctx, stallTimeout)
	defer stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Endpoint+path, nil)
	if err != nil {
		return none, refusal{errors.New("HF_ENDPOINT is not a valid URL")}
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if from > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", from))
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return none, fmt.Errorf("cannot reach the hub at %s: %w", request.Host, errors.Unwrap(err)) // the outer error may have a signed URL
	}
	defer response.Body.Close()
	body := watchdog.Reader(response.Body)
	switch response.StatusCode {
	case http.StatusOK: // a mirror may ignore the range
		_, err = io.CopyN(io.Discard, body, from)
	case http.StatusPartialContent:
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		err = errNoAccess
	default:
		err = fmt.Errorf("the hub answered with HTTP status %d", response.StatusCode)
	}
	if err == nil {
		err = read(body)
	}
	return *response, err
}
