package s3test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"
)

var authorization = regexp.MustCompile(`Credential=(.*), ?SignedHeaders=(.*), ?Signature=(.*)`)

// signed reports whether a request has a valid AWS Signature Version 4, in its header or in a URL that has not expired.
func signed(r *http.Request) bool {
	q := r.URL.Query()
	credential, headers, signature := q.Get("X-Amz-Credential"), q.Get("X-Amz-SignedHeaders"), q.Get("X-Amz-Signature")
	date, payload := q.Get("X-Amz-Date"), "UNSIGNED-PAYLOAD"
	if m := authorization.FindStringSubmatch(r.Header.Get("Authorization")); m != nil {
		credential, headers, signature = m[1], m[2], m[3]
		date, payload = r.Header.Get("X-Amz-Date"), r.Header.Get("X-Amz-Content-Sha256")
	} else {
		issued, _ := time.Parse("20060102T150405Z", date)
		lifetime, _ := time.ParseDuration(q.Get("X-Amz-Expires") + "s")
		if time.Since(issued) > lifetime {
			return false
		}
	}
	q.Del("X-Amz-Signature")
	r.Header.Set("Host", r.Host)
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(q.Encode(), "+", "%20")}
	for name := range strings.SplitSeq(headers, ";") {
		lines = append(lines, name+":"+r.Header.Get(name))
	}
	request := strings.Join(append(lines, "", headers, payload), "\n")

	user, scope, _ := strings.Cut(credential, "/")
	message := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(request)))
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), message) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return user == access && fmt.Sprintf("%x", key) == signature
}
