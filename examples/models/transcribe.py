"""Transcribes the 16-bit mono WAV files in clips."""

import json
from pathlib import Path

from scipy.io import wavfile
from scipy.signal import resample_poly
from transformers import pipeline

transcribe = pipeline("automatic-speech-recognition", model="openai/whisper-tiny")
with open("transcripts.jsonl", "w") as transcripts:
    for clip in sorted(Path("clips").glob("*.wav")):
        rate, samples = wavfile.read(clip)
        text = transcribe(resample_poly(samples / 32768, 16000, rate))["text"]
        print(json.dumps({"clip": clip.name, "text": text}), file=transcripts)
