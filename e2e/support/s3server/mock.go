package s3server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	minio "github.com/minio/minio-go/v7"
)

// Mock is one bucket in memory, with the calls of Amazon's S3 API reference that backups need.
type Mock struct {
	dialect Dialect
	bucket  string

	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]upload
	lastID  int
	hosts   map[string]bool
	denied  []string
	quota   int
}

type upload struct {
	key   string
	parts map[int][]byte
}

// Intercept connects every new transport of minio-go to a mock on loopback, whatever its endpoint, until the test ends. The
// test must not be parallel.
func Intercept(t testing.TB, d Dialect, bucket string) *Mock {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", AccessKeyID) // it also panics in a parallel test
	t.Setenv("AWS_SECRET_ACCESS_KEY", SecretKey)
	t.Setenv("AWS_REGION", "")
	m := &Mock{dialect: d, bucket: bucket, objects: map[string][]byte{}, uploads: map[string]upload{}, hosts: map[string]bool{}}
	server, before := httptest.NewServer(m), minio.DefaultTransport
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}
	minio.DefaultTransport = func(bool) (*http.Transport, error) {
		return &http.Transport{DialContext: dial, DialTLSContext: dial}, nil
	}
	t.Cleanup(func() { minio.DefaultTransport = before; server.Close() })
	return m
}

// Deny answers some calls, such as DeleteObject, with AccessDenied, and allows all others.
func (m *Mock) Deny(calls ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.denied = calls
}

// Limit sets the quota to what is stored now, and some more bytes.
func (m *Mock) Limit(free int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.quota = m.used() + free
}

// Hosts returns the sorted Host headers of all requests.
func (m *Mock) Hosts() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.hosts))
}

// Uploads returns the number of unfinished uploads.
func (m *Mock) Uploads() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.uploads)
}

func (m *Mock) used() (size int) {
	for _, data := range m.objects {
		size += len(data)
	}
	for _, u := range m.uploads {
		for _, data := range u.parts {
			size += len(data)
		}
	}
	return size
}

// callOf returns the name that the API reference has for a request.
func callOf(r *http.Request) string {
	for _, call := range []struct{ method, parameter, name string }{
		{http.MethodGet, "location", "GetBucketLocation"},
		{http.MethodGet, "session", "CreateSession"},
		{http.MethodGet, "list-type", "ListObjectsV2"},
		{http.MethodGet, "uploads", "ListMultipartUploads"},
		{http.MethodGet, "", "GetObject"},
		{http.MethodPost, "uploads", "CreateMultipartUpload"},
		{http.MethodPost, "uploadId", "CompleteMultipartUpload"},
		{http.MethodPut, "uploadId", "UploadPart"},
		{http.MethodPut, "", "PutObject"},
		{http.MethodDelete, "uploadId", "AbortMultipartUpload"},
		{http.MethodDelete, "", "DeleteObject"},
	} {
		if r.Method == call.method && (r.URL.Query().Has(call.parameter) || call.parameter == "" && r.URL.RawQuery == "") {
			return call.name
		}
	}
	return ""
}

func (m *Mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hosts[r.Host] = true
	call := callOf(r)
	refusal := cmp.Or(m.dialect.checkHeaders(call, r.Header), checkSums(r.Header, body))
	switch {
	case refusal != nil:
	case slices.Contains(m.denied, call):
		refusal = &Refusal{http.StatusForbidden, "AccessDenied", "Access Denied"}
	case r.Method == http.MethodPut && m.quota > 0 && m.used()+len(body) > m.quota:
		refusal = &m.dialect.Full
	default:
		refusal = m.answer(w, r, call, body)
	}
	if refusal != nil {
		w.WriteHeader(refusal.Status)
		_ = xml.NewEncoder(w).EncodeElement(refusal, xml.StartElement{Name: xml.Name{Local: "Error"}}) // the client may be gone
	}
}

// checkSums refuses streaming signatures and trailers in every dialect. minio-go's PutObject says that GCS lacks them.
func checkSums(h http.Header, body []byte) *Refusal {
	if want := h.Get("Content-Md5"); want != "" {
		if sum := md5.Sum(body); want != base64.StdEncoding.EncodeToString(sum[:]) { //nolint:gosec // S3's checksum
			return &Refusal{http.StatusBadRequest, "BadDigest", "Content-MD5 does not match"}
		}
	}
	if want := h.Get("X-Amz-Content-Sha256"); want != "UNSIGNED-PAYLOAD" {
		if sum := sha256.Sum256(body); want != hex.EncodeToString(sum[:]) {
			return &Refusal{http.StatusBadRequest, "XAmzContentSHA256Mismatch", "x-amz-content-sha256 does not match"}
		}
	}
	return nil
}

// reply writes XML whose values need no escaping.
func reply(w io.Writer, format string, values ...any) {
	_, _ = fmt.Fprintf(w, format, values...) // the client may be gone
}

func (m *Mock) answer(w http.ResponseWriter, r *http.Request, call string, body []byte) *Refusal {
	key := strings.TrimPrefix(r.URL.Path, "/")
	if !strings.HasPrefix(r.Host, m.bucket+".") {
		key = strings.TrimPrefix(key, m.bucket+"/")
	}
	data, exists := m.objects[key]
	if !exists && (call == "GetObject" || call == "DeleteObject" && m.dialect.StrictDelete) {
		return &Refusal{http.StatusNotFound, "NoSuchKey", "The specified key does not exist."}
	}
	switch call {
	case "GetBucketLocation":
		reply(w, "<LocationConstraint>%s</LocationConstraint>", append(slices.Clone(m.dialect.Regions), "")[0])
	case "CreateSession":
		reply(w, `<CreateSessionResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Credentials><AccessKeyId>a</AccessKeyId>`+
			"<SecretAccessKey>b</SecretAccessKey><SessionToken>c</SessionToken><Expiration>%s</Expiration></Credentials></CreateSessionResult>",
			time.Now().Add(5*time.Minute).UTC().Format(time.RFC3339))
	case "ListObjectsV2":
		m.listObjects(w, r.URL.Query().Get("prefix"), r.URL.Query().Get("continuation-token"))
	case "GetObject":
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	case "PutObject":
		m.objects[key] = body
	case "DeleteObject":
		delete(m.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case "":
		return &Refusal{http.StatusNotImplemented, "NotImplemented", "the mock lacks this call"}
	default:
		return m.answerMultipart(w, r, call, key, body)
	}
	return nil
}

// listObjects has the delimiter "/". Its pages are short, as those of any S3 may be.
func (m *Mock) listObjects(w io.Writer, prefix, after string) {
	const page = 3
	entries := map[string]string{}
	for key, data := range m.objects {
		rest, below := strings.CutPrefix(key, prefix)
		switch folder, _, nested := strings.Cut(rest, "/"); {
		case below && nested:
			entries[folder+"/"] = "<CommonPrefixes><Prefix>" + prefix + folder + "/</Prefix></CommonPrefixes>"
		case below:
			entries[rest] = fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(data))
		}
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(entries)), func(name string) bool { return name <= after })
	reply(w, "<ListBucketResult>")
	if len(names) > page {
		names = names[:page]
		reply(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", names[page-1])
	}
	for _, name := range names {
		reply(w, "%s", entries[name])
	}
	reply(w, "</ListBucketResult>")
}

func (m *Mock) answerMultipart(w http.ResponseWriter, r *http.Request, call, key string, body []byte) *Refusal {
	query := r.URL.Query()
	id := query.Get("uploadId")
	u, exists := m.uploads[id]
	if query.Has("uploadId") && (!exists || u.key != key) {
		return &Refusal{http.StatusNotFound, "NoSuchUpload", "The specified upload does not exist."}
	}
	switch call {
	case "ListMultipartUploads":
		reply(w, "<ListMultipartUploadsResult>")
		for id, u := range m.uploads {
			if strings.HasPrefix(u.key, query.Get("prefix")) {
				reply(w, "<Upload><Key>%s</Key><UploadId>%s</UploadId></Upload>", u.key, id)
			}
		}
		reply(w, "</ListMultipartUploadsResult>")
	case "CreateMultipartUpload":
		m.lastID++
		m.uploads[strconv.Itoa(m.lastID)] = upload{key, map[int][]byte{}}
		reply(w, "<InitiateMultipartUploadResult><UploadId>%d</UploadId></InitiateMultipartUploadResult>", m.lastID)
	case "UploadPart":
		number, _ := strconv.Atoi(query.Get("partNumber")) // 0 completes no upload
		u.parts[number] = body
		w.Header().Set("ETag", fmt.Sprintf(`"%s-%d"`, id, number))
	case "AbortMultipartUpload":
		delete(m.uploads, id)
		w.WriteHeader(http.StatusNoContent)
	case "CompleteMultipartUpload":
		if refusal := m.complete(id, body); refusal != nil {
			return refusal
		}
		reply(w, "<CompleteMultipartUploadResult><Bucket>%s</Bucket></CompleteMultipartUploadResult>", m.bucket)
	}
	return nil
}

func (m *Mock) complete(id string, body []byte) *Refusal {
	var request struct{ Part []minio.CompletePart }
	if err := xml.Unmarshal(body, &request); err != nil {
		return &Refusal{http.StatusBadRequest, "MalformedXML", err.Error()}
	}
	parts := make([][]byte, 0, len(request.Part))
	for i, part := range request.Part {
		if part.PartNumber != i+1 || strings.Trim(part.ETag, `"`) != fmt.Sprintf("%s-%d", id, i+1) {
			return &Refusal{http.StatusBadRequest, "InvalidPart", "a part is missing, or has another ETag"}
		}
		parts = append(parts, m.uploads[id].parts[i+1])
	}
	if refusal := m.dialect.checkParts(parts); refusal != nil {
		return refusal
	}
	m.objects[m.uploads[id].key] = slices.Concat(parts...)
	delete(m.uploads, id)
	return nil
}
