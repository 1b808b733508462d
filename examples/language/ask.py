"""Reads sentences from standard input, and prints a request for each, in OpenAI's batch format."""

import json
import sys

FEELING = {"type": "json_schema", "json_schema": {"name": "feeling", "schema": {"enum": ["positive", "negative"]}}}

for number, sentence in enumerate(sys.stdin, 1):
    messages = [
        {"role": "system", "content": "Positive or negative?"},
        {"role": "user", "content": sentence.strip()},
    ]
    body = {"messages": messages, "response_format": FEELING, "max_tokens": 8, "temperature": 0}
    print(json.dumps({"custom_id": str(number), "method": "POST", "url": "/v1/chat/completions", "body": body}))
